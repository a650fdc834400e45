import { execFile } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import express from "express";
import { type Browser, chromium, type Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";

const root = fileURLToPath(new URL("../../../", import.meta.url));
/** A host serves the site below a path, where a link that ignores it fails. */
const BASE = "/corosync/";
const BUILD_MS = 600_000;

function buildSite() {
  return promisify(execFile)("npm", ["run", "docs"], { cwd: root, env: { ...process.env, DOCS_BASE: BASE } });
}

it("npm run docs fails on a link to a heading that does not exist", { timeout: BUILD_MS }, async () => {
  const file = join(root, "docs/dead-link.md");
  onTestFinished(() => rmSync(file));
  writeFileSync(file, "# Dead link\n\n[Nothing](administrators/daemon.md#no-such-heading)\n");
  await expect(buildSite()).rejects.toThrow(/dead link in .*dead-link\.html: .*daemon\.html#no-such-heading/);
});

describe("the site in Chromium", { timeout: 120_000 }, () => {
  let server: Server;
  let browser: Browser;

  beforeAll(async () => {
    await buildSite();
    server = express()
      .use(express.static(join(root, "tools/site/dist")))
      .listen(0, "127.0.0.1");
    await once(server, "listening");
    browser = await chromium.launch({ executablePath: "/usr/bin/chromium", chromiumSandbox: false });
  }, BUILD_MS);

  afterAll(async () => {
    await browser?.close();
    server?.close();
  });

  /** Opens a page. The test fails on an error in it, and on a request that fails or goes to another host. */
  async function open(path: string, width = 1400): Promise<Page> {
    const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const page = await browser.newPage({ viewport: { width, height: 900 } });
    const faults: string[] = [];
    page.on("pageerror", (error) => faults.push(error.message));
    page.on("console", (message) => message.type() === "error" && faults.push(message.text()));
    page.on("request", (request) => request.url().startsWith(origin) || faults.push(request.url()));
    onTestFinished(async () => {
      await page.close();
      expect(faults).toEqual([]);
    });
    await page.goto(origin + BASE + path);
    // Until Vue has taken the page over, buttons do nothing, and a query that meets the router's start finds nothing.
    await page.waitForFunction("document.querySelector('#app').__vue_app__ !== undefined");
    return page;
  }

  const heading = (page: Page, name: string | RegExp) =>
    page.getByRole("heading", { name }).first().waitFor();

  it("has four sections, and leads from the front page to a tutorial and a manual page", async () => {
    const page = await open("");
    expect(await page.locator(".VPSidebar h2").allTextContents()).toEqual([
      "Administrators",
      "Programmers",
      "Contributors",
      "Protocols",
    ]);
    await page.getByRole("link", { name: "your first cluster" }).click();
    await heading(page, "A cluster of three hosts");
    await page.getByRole("link", { name: "The manual page" }).click();
    await heading(page, "corosync-cluster(8)");
    await page.locator("main").getByRole("link", { name: "corosync.conf(5)" }).click();
    await heading(page, "corosync.conf(5)");
  });

  it("finds a setting", async () => {
    const page = await open("");
    await page.getByRole("button", { name: "Search" }).click();
    await page.getByRole("searchbox").fill("failure_timeout");
    await page.locator('.VPLocalSearchBox a.result[href$="failures.html#a-host-goes-silent"]').click();
    await heading(page, "A host goes silent");
  });

  it("has the API reference, with a search of its own and a way back", async () => {
    const page = await open("");
    await page.locator(".VPSidebar").getByRole("link", { name: "API reference" }).click();
    await page.waitForURL("**/api/index.html", { waitUntil: "networkidle" });
    await page.getByRole("button", { name: "Search" }).click();
    await page.getByRole("combobox", { name: "Search" }).fill("openCluster");
    await page.locator('#tsd-search-results a[href$=".openCluster.html"]').click();
    await heading(page, "Function openCluster");
    await page.getByRole("link", { name: "Documentation", exact: true }).click();
    await heading(page, "Deploy the daemon");
  });

  it.each(["", "docs/administrators/performance.html"])("shows the pictures of /%s", async (path) => {
    const page = await open(path);
    const widths = await page.evaluate(
      "[...document.querySelectorAll('main img')].map((img) => img.naturalWidth)",
    );
    expect(widths).not.toEqual([]);
    expect(widths).not.toContain(0);
  });

  it.each(["totem", "knet", "ipc", "services-cpg-sam", "services-quorum-cmap-cfg"])(
    "draws the diagrams of the specification: %s",
    async (name) => {
      const diagrams = await (await open(`docs/protocol/${name}.html`)).locator(".diagram").all();
      expect(diagrams).not.toEqual([]);
      for (const diagram of diagrams) await diagram.locator("svg").first().waitFor();
    },
  );

  it("fits the screen of a phone", async () => {
    const page = await open("", 375);
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(375);
  });
});

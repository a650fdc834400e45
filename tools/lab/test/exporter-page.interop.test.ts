import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Browser, chromium, type Page } from "playwright-core";
import { afterAll, describe, expect, it } from "vitest";
import { type Host, startStress } from "../src/index.ts";
import { sharedCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

const LIMIT_MS = 60_000;
/** How long a page may take to show a change in the cluster, including a token timeout. */
const PATIENCE_MS = 20_000;
const GROUP = '<img src="x" onerror="document.title=1">';

/** Starts Debian's Chromium inside the host. */
async function startBrowser(host: Host): Promise<Browser> {
  const executablePath = join(host.directory, "browser");
  writeFileSync(executablePath, `#!/bin/sh\nexec ${host.enter(["chromium"]).join(" ")} "$@"\n`);
  chmodSync(executablePath, 0o755);
  return await chromium.launch({ executablePath, chromiumSandbox: false });
}

describe("the page of an exporter on a C daemon", () => {
  const cluster = sharedCluster(["c", "ts", "c"], {
    transport: "knet",
    votequorum: true,
    tokenTimeoutMs: 1000,
  });
  let browser: Browser | null = null;
  let page: Page;
  const troubles: string[] = [];
  const shows = (text: string | RegExp) => page.getByText(text).first().waitFor({ timeout: PATIENCE_MS });
  afterAll(() => browser?.close());

  it("shows nodes, votes and groups", { timeout: LIMIT_MS }, async () => {
    const { lab } = cluster();
    await cluster().startAll();
    await startStress(lab.host(3), "ts", { group: GROUP, seed: 1 });
    const exporter = lab.host(1).spawn([...toolCommand("ts", "corosync-exporter"), "--ui"], "exporter");
    const line = await exporter.errors.waitFor(/^The page is at /);
    browser = await startBrowser(lab.host(1));
    page = await browser.newPage({ viewport: { width: 360, height: 740 } });
    page.on("pageerror", (error) => troubles.push(error.message));
    page.on("console", (message) => troubles.push(message.text()));
    await page.goto(line.slice("The page is at ".length));
    await shows("3 of 3 votes are here, 2 needed.");
    await shows(GROUP);
    expect(await page.getByRole("heading", { level: 2 }).allTextContents()).toEqual([
      ...["Ring", "Nodes", "Activity", "Membership", "Process groups"],
    ]);
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(360);
  });

  it("foresees what becomes of a split, by mouse and by keyboard", { timeout: LIMIT_MS }, async () => {
    const forecast = page.locator(".forecast li");
    await page.locator(".picture button").nth(2).click();
    await forecast.nth(1).waitFor();
    expect(await forecast.locator("span").allTextContents()).toEqual([
      "quorate: 2 votes, 2 needed",
      "not quorate: 1 vote, 2 needed",
    ]);
    await page.getByRole("group").nth(1).getByRole("radio").first().focus();
    await page.keyboard.press("ArrowRight");
    await page.keyboard.press("ArrowRight");
    await forecast.getByText("not quorate: 1 vote, 2 needed").nth(1).waitFor();
    await page.getByRole("button", { name: "All stay" }).click();
    await shows("What if a node died");
  });

  it("tells of nodes and daemons that die and come back", { timeout: LIMIT_MS }, async () => {
    await cluster().node(3).kill("SIGKILL");
    await shows("2 of 3 votes are here, 2 needed.");
    await shows(/ left$/);
    await cluster().node(1).kill("SIGKILL");
    await shows("The daemon does not answer.");
    cluster().start(1);
    await page.getByText("The daemon does not answer.").waitFor({ state: "detached", timeout: PATIENCE_MS });
    await shows("2 of 3 votes are here, 2 needed.");
    expect(troubles).toEqual([]);
  });
});

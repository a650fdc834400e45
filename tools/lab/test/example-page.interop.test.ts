import { resolve } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { type Browser, chromium, type Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it } from "vitest";

const ROOT = resolve(import.meta.dirname, "../../..");
const ARGS = ["apps/local-cluster/dist/main.js", "--run", "examples/store-and-queue/store-and-queue.mjs"];
/** How long a page may take to show a change in the cluster, including a token timeout. */
const TIMEOUT_MS = 20_000;

describe("the store and the job queue on three nodes", () => {
  let cluster: LabProcess;
  let browser: Browser;
  const pages: Page[] = [];
  const troubles: string[] = [];
  const shows = (page: Page, text: string | RegExp) =>
    page.getByText(text).first().waitFor({ timeout: TIMEOUT_MS });

  beforeAll(async () => {
    cluster = new LabProcess([process.execPath, ...ARGS], { cwd: ROOT });
    browser = await chromium.launch({ executablePath: "/usr/bin/chromium", chromiumSandbox: false });
    for (const node of [1, 2, 3]) {
      const line = await cluster.waitForLog(new RegExp(`node ${node} +program +http:`));
      const address = /http:\S+/.exec(line)![0];
      const page = await browser.newPage({ viewport: { width: 360, height: 740 } });
      page.on("pageerror", (error) => troubles.push(error.message));
      page.on("request", (request) => {
        if (!request.url().startsWith(address) && !request.url().startsWith("data:"))
          troubles.push(`asks for ${request.url()}`);
      });
      await page.goto(address);
      pages.push(page);
    }
  });
  afterAll(async () => {
    await browser?.close();
    cluster.write("quit");
    cluster.endInput();
    await cluster.exited;
  });

  it("shows on every page what is written on one, by keyboard", async () => {
    const [one, two, three] = pages;
    await one!.getByLabel("Key").focus();
    await one!.keyboard.type("<b>colour</b>");
    await one!.keyboard.press("Tab");
    await one!.keyboard.type("green");
    await one!.keyboard.press("Enter");
    for (const page of pages) await shows(page, "<b>colour</b>");
    await two!.getByLabel("Job").fill("wash");
    await two!.keyboard.press("Enter");
    await shows(three!, "wash");
    await three!.getByRole("button", { name: "Take the oldest" }).press("Enter");
    await shows(three!, "Took: wash");
    await one!.locator("li").waitFor({ state: "detached", timeout: TIMEOUT_MS });
    expect(await one!.evaluate("document.documentElement.scrollWidth")).toBe(360);
  });

  it("reads and does not write on a node that is cut off, until it is back", async () => {
    const [one, , three] = pages;
    cluster.write("partition 3");
    await shows(three!, /^This node only reads: there is no majority; waiting for nodes 1, 2/);
    await shows(one!, "This node reads and writes.");
    await three!.getByLabel("Job").fill("lost");
    await three!.keyboard.press("Enter");
    await shows(three!, /The write was not applied/);
    await one!.getByLabel("Job").fill("meanwhile");
    await one!.keyboard.press("Enter");
    await shows(one!, "meanwhile");
    expect(await three!.getByText("meanwhile").count()).toBe(0);
    cluster.write("heal");
    await shows(three!, "meanwhile");
    await shows(three!, "This node reads and writes.");
    expect(await one!.locator("li").allTextContents()).toEqual(["meanwhile"]);
    expect(troubles).toEqual([]);
  });
});

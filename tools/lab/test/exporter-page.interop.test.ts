import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type LabProcess, waitFor } from "@corosync/lab-process";
import { type Browser, chromium, type Page } from "playwright-core";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { type Host, startStress } from "../src/index.ts";
import { sharedCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";
import { chartStretches, shows as pageShows, TIMEOUT_MS } from "./status-page-harness.ts";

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
  let exporter: LabProcess;
  const troubles: string[] = [];
  const shows = (text: string | RegExp) => pageShows(page, text);
  afterAll(() => browser?.close());

  it("shows nodes, votes and groups", async () => {
    const { lab } = cluster();
    await cluster().startAll();
    await startStress(lab.host(3), "ts", { group: GROUP, seed: 1 });
    exporter = lab.host(1).spawn([...toolCommand("ts", "corosync-exporter"), "--ui"], "exporter");
    const line = await exporter.errors.waitFor(/^The page is at /);
    browser = await startBrowser(lab.host(1));
    page = await browser.newPage({ viewport: { width: 360, height: 740 } });
    page.on("pageerror", (error) => troubles.push(error.message));
    page.on("console", (message) => troubles.push(message.text()));
    await page.goto(line.slice("The page is at ".length));
    await shows("3 of 3 votes present, 2 needed.");
    await shows(GROUP);
    expect(await page.getByRole("heading", { level: 2 }).allTextContents()).toEqual([
      ...[
        "Ring",
        "Nodes",
        "Forecast Nothing is done to the cluster.",
        "Activity",
        "Membership",
        "Process groups",
      ],
    ]);
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(360);
  });

  it("previews the outcome of a partition, by mouse and by keyboard", async () => {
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
    await page.getByRole("button", { name: "Reset" }).click();
    await shows("What if a node died");
  });

  it.each(["light", "dark"] as const)("draws its data in %s colours", async (colorScheme) => {
    const isBright = async (property: string) => {
      const colour = await page.evaluate<string>(`getComputedStyle(document.body).${property}`);
      return colour.match(/\d+/g)!.every((part) => Number(part) > 128);
    };
    await page.emulateMedia({ colorScheme });
    expect(await isBright("backgroundColor")).toBe(colorScheme === "light");
    expect(await isBright("color")).toBe(colorScheme === "dark");
    const legend = async () => (await page.locator(".charts .legend li").allTextContents()).join(", ");
    await waitFor(async () =>
      expect(await legend()).toMatch(
        /^sent [\d.]+, received [\d.]+, retransmitted [\d.]+, received (?!0,)[\d.]+, link 0 [\d.]+$/,
      ),
    );
    expect(await page.locator(".chart").count()).toBe(3);
    await waitFor(async () => {
      for (const widths of await chartStretches(page)) expect(Math.max(...widths)).toBeGreaterThan(20);
    });
  });

  it("has metrics of the reloads, as has an exporter on our daemon", async () => {
    const { lab } = cluster();
    const exporter = lab.host(2).spawn(toolCommand("ts", "corosync-exporter"), "second exporter");
    await exporter.errors.waitFor(/^Metrics are at /);
    const scrape = 'fetch("http://127.0.0.1:9665/metrics").then((answer) => answer.text()).then(console.log)';
    const hosts = [lab.host(1), lab.host(2)];
    const expectMetrics = async (count: number, successful: number) => {
      for (const host of hosts) {
        const read = async () => (await host.run([process.execPath, "-e", scrape])).match(/^\w+reload.*/gm);
        const wanted = [
          `corosync_config_reloads_total ${count}`,
          `corosync_config_last_reload_successful ${successful}`,
        ];
        await waitFor(async () => expect(await read()).toEqual(wanted));
      }
    };
    const reloadWith = async (text: string) => {
      for (const host of hosts) host.writeEtc("corosync.conf", text);
      await lab.host(3).run([...toolCommand("c", "corosync-cfgtool"), "-R"]);
    };
    const good = await lab.host(1).run(["cat", "/etc/corosync/corosync.conf"]);
    await expectMetrics(0, 1);
    await reloadWith("junk\n");
    await expectMetrics(1, 0);
    await reloadWith(good);
    await expectMetrics(2, 1);
  });

  it("marks its view as old while the exporter hangs", async () => {
    process.kill(exporter.pid, "SIGSTOP");
    onTestFinished(() => void process.kill(exporter.pid, "SIGCONT"));
    await shows(/^Showing the last known state, from .*\d/);
    expect(await page.locator("main.stale").count()).toBe(1);
    expect(await page.locator("h1 .verdict").textContent()).toBe("unknown");
  });

  it("shows nodes and daemons that fail and recover", async () => {
    await cluster().node(3).kill("SIGKILL");
    await shows("2 of 3 votes present, 2 needed.");
    await shows(/ left$/);
    await shows("quorate, 1 node missing");
    await shows("Quorum will be lost if any other node fails.");
    await cluster().node(1).kill("SIGKILL");
    await shows("The daemon is not responding.");
    cluster().start(1);
    await page.getByText("The daemon is not responding.").waitFor({ state: "detached", timeout: TIMEOUT_MS });
    await shows("2 of 3 votes present, 2 needed.");
    expect(troubles).toEqual([]);
  });
});

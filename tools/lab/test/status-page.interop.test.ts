// The page of an exporter in this process, on nodes with an in-memory network.
import { readFileSync } from "node:fs";
import type { Cluster } from "@corosync/client";
import { openTestCluster, type TestClusterOptions } from "@corosync/embedded/testing";
import { waitFor } from "@corosync/lab-process";
import { defineService } from "@corosync/service";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { chartStretches, openPage, servePage, shows } from "./status-page-harness.ts";

const LAPTOP = { viewport: { width: 1280, height: 720 } };
const PHONE = { viewport: { width: 360, height: 640 }, isMobile: true, hasTouch: true };
const TLS = readFileSync(new URL("../../../apps/tools/test/vectors/exporter-tls.pem", import.meta.url));
const TOKEN = "correct horse battery";

let browser: Browser;
beforeAll(async () => {
  browser = await chromium.launch({ executablePath: "/usr/bin/chromium", chromiumSandbox: false });
});
afterAll(() => browser?.close());

async function startCluster(nodeCount: number, options: TestClusterOptions = {}) {
  const cluster = await openTestCluster(nodeCount, options);
  onTestFinished(() => cluster.close());
  /** Returns the first node that runs, as `npm start` does. */
  const running = () => cluster.nodes.find(({ connected }) => connected);
  return { cluster, running };
}

/** Whether the element is wholly on the screen, and nothing covers its middle or the ends of its middle line. */
function isReadable(element: Locator): Promise<boolean> {
  const check = `(element) => {
    const { left, right, top, bottom } = element.getBoundingClientRect();
    const isOnTop = (x) => element.contains(document.elementFromPoint(x, (top + bottom) / 2));
    return top >= 0 && bottom <= innerHeight && [left + 2, (left + right) / 2, right - 2].every(isOnTop);
  }`;
  return element.evaluate(new Function(`return ${check}`)() as () => boolean);
}

/** Scrolls the element to the top, the middle and the bottom of the screen, and expects that it is readable there. */
async function expectReadableAnywhere(element: Locator): Promise<void> {
  for (const block of ["start", "center", "end"]) {
    await element.evaluate((one, block) => {
      one.style.scrollMargin = "2px";
      one.scrollIntoView({ block });
    }, block);
    expect(await isReadable(element), `${element} at the ${block}`).toBe(true);
  }
}

const choice = (page: Page, index: number, name: string) =>
  page.getByRole("group", { name: "What if it" }).nth(index).getByRole("radio", { name });

it("keeps the charts and the history readable while a laptop's screen scrolls", async () => {
  const { running } = await startCluster(3);
  const page = await openPage(browser, await servePage(running), LAPTOP);
  const cards = page.locator(".chart, .history li:first-child, .groups h2");
  for (const fate of ["stays", "dies"]) {
    await choice(page, 2, fate).check();
    expect(await cards.count()).toBe(4);
    for (const card of await cards.all()) await expectReadableAnywhere(card);
  }
});

it("labels a choice as a forecast, and shows its result on a phone's screen", async () => {
  const { running } = await startCluster(5);
  const page = await openPage(browser, await servePage(running), PHONE);
  const expectInView = async (scenario: RegExp, result: string) => {
    await shows(page, result);
    for (const text of ["Nothing is done to the cluster.", scenario, result])
      expect(await isReadable(page.getByText(text)), `${text}`).toBe(true);
  };
  await page.locator(".picture button").first().tap();
  await expectInView(/^If .* was cut off:$/, "quorate: 4 votes, 3 needed");
  await page.getByRole("button", { name: "Reset" }).tap();
  await choice(page, 4, "dies").tap();
  await expectInView(/^If .* died:$/, "quorate: 4 votes, 3 needed");
  // The legend is not hidden for all but screen readers.
  expect((await page.locator("legend").last().boundingBox())!.width).toBeGreaterThan(40);
  expect(await page.locator(".picture em").allTextContents()).toEqual(["if it dies"]);
  expect(await page.locator("h1 .verdict").textContent()).toBe("quorate");
  expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(PHONE.viewport.width);
});

it("leaves a gap in the charts while no daemon runs", async () => {
  const { cluster, running } = await startCluster(1);
  const page = await openPage(browser, await servePage(running), LAPTOP);
  const stretches = (count: number) =>
    waitFor(async () =>
      expect((await chartStretches(page)).map(({ length }) => length)).toEqual([count, count]),
    );
  await stretches(1);
  await cluster.kill(cluster.nodes[0]!);
  await shows(page, "The daemon is not responding.");
  expect(await page.locator(".legend b").allTextContents()).toEqual(["–", "–", "–", "–"]);
  await cluster.restart(cluster.nodes[0]!);
  await stretches(2);
});

it("never shows the verdict of one ring with the votes of another", async () => {
  const { cluster } = await startCluster(3);
  const node = cluster.nodes[0]!;
  // The change is made after the exporter has read the members, and before it reads the votes.
  let change: (() => Promise<void>) | null = null;
  let changed: Promise<void> | undefined;
  const information: Cluster["votequorum"]["information"] = async (...args) => {
    changed = change?.() ?? changed;
    change = null;
    await changed;
    return node.votequorum.information(...args);
  };
  const delayed = Object.create(node, { votequorum: { value: { information } } });
  const page = await openPage(browser, await servePage(() => delayed));
  await shows(page, "3 of 3 votes present");
  await page.evaluate(`{
    window.seen = new Set();
    const texts = () => [".verdict", ".count"].map((one) => document.querySelector(one).textContent);
    const note = () => seen.add([...texts(), document.querySelectorAll(".one:not(.away)").length].join(" / "));
    new MutationObserver(note).observe(document.body, { subtree: true, childList: true, characterData: true });
  }`);
  change = () => cluster.cut(node);
  await shows(page, "1 of 3 votes present");
  await shows(page, /^not quorate$/);
  change = () => cluster.heal();
  await shows(page, "3 of 3 votes present");
  await shows(page, /^quorate$/);
  const seen = await page.evaluate<string[]>("[...seen]");
  expect(seen.filter((one) => !one.startsWith("changing / The votes are being counted")).sort()).toEqual([
    "not quorate / 1 of 3 votes present, 2 needed. / 1",
    "quorate / 3 of 3 votes present, 2 needed. / 3",
  ]);
});

it("shows the history of one node, and names that node", async () => {
  const { cluster, running } = await startCluster(3);
  await cluster.cut(cluster.nodes[0]!);
  await cluster.heal();
  const page = await openPage(browser, await servePage(running));
  const expectHistoryOf = async (index: number) => {
    await shows(page, `The history of 127.0.0.1 (node ${index + 1}).`);
    const records = (await cluster.nodes[index]!.membershipHistory())!.toReversed();
    const ringIds = records.map(({ ringId }) => `${ringId.representative}.${ringId.sequence.toString(16)}`);
    await waitFor(async () => {
      const shown = (await page.locator(".history ol").innerText()).match(/(?<=, ring )\w+\.\w+/g);
      expect(new Set(shown)).toEqual(new Set(ringIds));
    });
  };
  await expectHistoryOf(0);
  await shows(page, /^at [\d:]+, quorum was lost$/);
  await waitFor(async () => expect(await page.locator(".legend b").first().textContent()).not.toBe("–"));
  await cluster.kill(cluster.nodes[0]!);
  await expectHistoryOf(1);
  await shows(page, /^Measured on .* and on another node before that\.$/);
});

it("works in more tabs than the browser opens connections", async () => {
  const { cluster, running } = await startCluster(3);
  const tabs = [await openPage(browser, await servePage(running))];
  while (tabs.length < 7) {
    await shows(tabs.at(-1)!, "3 of 3 votes present");
    tabs.push(await tabs[0]!.context().newPage());
    await tabs.at(-1)!.goto(tabs[0]!.url());
  }
  await cluster.kill(cluster.nodes[2]!);
  await Promise.all(tabs.map((tab) => shows(tab, "2 of 3 votes present")));
  await choice(tabs.at(-1)!, 1, "dies").check();
  await shows(tabs.at(-1)!, "not quorate: 1 vote, 2 needed");
});

it("works over TLS with the token as the password, and shows nothing with another", async () => {
  const { running } = await startCluster(3);
  const url = await servePage(running, { cert: TLS, key: TLS, token: TOKEN });
  const logIn = (password: string) =>
    openPage(browser, url, { ignoreHTTPSErrors: true, httpCredentials: { username: "ada", password } });
  expect(await (await logIn("wrong")).locator("body").innerText()).toMatch(/^Unauthorized\./);
  const page = await logIn(TOKEN);
  await shows(page, "3 of 3 votes present");
  await choice(page, 2, "dies").check();
  await shows(page, "quorate: 2 votes, 2 needed");
});

it("shows the vote of a quorum device, and which partitions would need it", async () => {
  const { cluster, running } = await startCluster(2);
  for (const { cmap } of cluster.nodes) {
    await cmap.set("quorum.device.votes", "u32", 1);
    await cmap.set("quorum.device.timeout", "u32", 600_000);
    await cmap.set("quorum.device.model", "str", "net");
  }
  const devices = await Promise.all(
    cluster.nodes.map(({ votequorum }) => votequorum.registerDevice("Qdevice")),
  );
  const vote = (casts: boolean) => Promise.all(devices.map((device) => device.poll(casts)));
  await vote(true);
  const page = await openPage(browser, await servePage(running));
  await shows(page, "3 of 3 votes present, 2 needed. Quorum device Qdevice: 1 vote.");
  await choice(page, 1, "dies").check();
  await shows(page, "quorate only if the quorum device votes for it");
  await vote(false);
  await shows(page, "2 of 3 votes present, 2 needed. Quorum device Qdevice: no votes.");
  await shows(page, "Quorum will be lost if any other node fails.");
});

it("shows the rates of a service, and keeps them within a phone's screen", async () => {
  const service = defineService({
    name: "stock",
    id: 40,
    requireQuorum: true,
    initial: () => ({}),
    commands: {
      take() {
        throw new Error("sold out");
      },
    },
  });
  const { running } = await startCluster(1, { services: [service] });
  const page = await openPage(browser, await servePage(running), PHONE);
  const row = async () => (await page.locator(".services tbody tr > *").allTextContents()).join(" | ");
  await waitFor(async () => expect(await row()).toMatch(/^stock \| serving \| 0 \| 0 \| – \|/));
  const stock = running()!.service(service);
  await waitFor(async () => {
    await expect(stock.take()).rejects.toThrow("sold out");
    expect(await row()).toMatch(/^stock \| serving \| (?!0 )([\d.]+) \| \1 \| [\d.]+\sms \|/);
  });
  expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(PHONE.viewport.width);
});

import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { type Browser, chromium, type Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it } from "vitest";

const START = resolve(import.meta.dirname, "../../../examples/chat/start.mjs");
/** Below the range from which the system chooses ports. The instances use the next three. */
const PORT = 28_480;
const INSTANCES = [1, 2, 3].map((offset) => `127.0.0.1:${PORT + offset}`);
const TIMEOUT = { timeout: 30_000 };

describe("the chat example in Chromium", () => {
  let chat: LabProcess;
  let browser: Browser;
  let ada: Page;
  let bob: Page;
  const pids = new Map<string, number>();
  const pageErrors: string[] = [];

  const shows = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor(TIMEOUT);
  const history = (page: Page) => page.locator("li").allTextContents();
  const jobs = async (page: Page) => (await history(page)).filter((line) => line.startsWith("nightly job"));
  /** Waits while the page says that it reconnects, during which it may already show new messages. */
  const instanceOf = async (page: Page) =>
    /on instance (.*)\.$/.exec((await page.getByText("on instance").textContent(TIMEOUT)) ?? "")?.[1];
  const probe = (instance: string, path: string) =>
    fetch(`http://${instance}/${path}`).then(
      ({ status }) => status,
      () => 0,
    );
  const allReady = () =>
    waitFor(async () =>
      expect(await Promise.all(INSTANCES.map((instance) => probe(instance, "ready")))).toEqual([
        200, 200, 200,
      ]),
    );

  async function logIn(name: string, password: string): Promise<Page> {
    const page = await browser.newPage({ viewport: { width: 360, height: 740 } });
    page.on("pageerror", (error) => pageErrors.push(error.message));
    await page.goto(`http://127.0.0.1:${PORT}/`);
    await page.getByLabel("Name").fill(name);
    await page.getByLabel("Password").fill(password);
    await page.keyboard.press("Enter");
    return page;
  }

  async function say(page: Page, text: string): Promise<void> {
    await page.getByLabel("Message").fill(text);
    await page.keyboard.press("Enter");
  }

  beforeAll(async () => {
    const env = { ...process.env, PORT: `${PORT}`, NIGHTLY: "* * * * * *" };
    chat = new LabProcess([process.execPath, START], { env, stdio: ["ignore", "pipe", "inherit"] });
    createInterface({ input: chat.child.stdout! }).on("line", (line) => {
      const [, instance, pid] = /^(\S+) has started.*kill -9 (\d+)/.exec(line) ?? [];
      if (instance !== undefined) pids.set(instance, Number(pid));
    });
    browser = await chromium.launch({ executablePath: "/usr/bin/chromium", chromiumSandbox: false });
  });
  afterAll(async () => {
    await browser?.close();
    await chat.kill("SIGTERM");
  });

  it("logs users in, refuses a wrong password, and shows a message to all", async () => {
    await allReady();
    ada = await logIn("ada", "one");
    await shows(ada, "You are ada");
    const impostor = await logIn("ada", "two");
    await shows(impostor, "The password is wrong.");
    await impostor.close();
    bob = await logIn("bob", "three");
    await shows(bob, "You are bob");
    while ((await instanceOf(bob)) === (await instanceOf(ada))) {
      await bob.reload();
      await shows(bob, "You are bob");
    }
    await say(ada, "<b>hello</b>");
    await shows(bob, "<b>hello</b>");
    await shows(ada, "Online: ada, bob");
    expect(await ada.evaluate("document.documentElement.scrollWidth")).toBe(360);
  });

  it("refuses a WebSocket that was opened before a logout, and asks for the chat afterwards", async () => {
    const page = await logIn("dan", "four");
    await shows(page, "You are dan");
    // In Socket.IO's protocol, "40" asks for the main namespace, and "44" refuses that request.
    const answer = await page.evaluate(`(async () => {
      const socket = new WebSocket("ws://" + location.host + "/socket.io/?EIO=4&transport=websocket");
      const next = () => new Promise((resolve) => (socket.onmessage = ({ data }) => resolve(data)));
      await next();
      await fetch("logout", { method: "POST" });
      socket.send("40");
      return await next();
    })()`);
    await page.close();
    expect(answer).toBe('44{"message":"not logged in"}');
  });

  it("shows a message that was sent while a user's instance was paused", async () => {
    const paused = pids.get((await instanceOf(bob))!)!;
    process.kill(paused, "SIGSTOP");
    try {
      await say(ada, "during the pause");
      await shows(ada, "during the pause");
    } finally {
      process.kill(paused, "SIGCONT");
    }
    await shows(bob, "during the pause");
    await allReady();
  });

  it("keeps the login and every message when a user's instance is killed", async () => {
    const killed = pids.get((await instanceOf(ada))!)!;
    process.kill(killed, "SIGKILL");
    await say(ada, "still here");
    await say(bob, "are you there?");
    for (const page of [ada, bob])
      for (const text of ["still here", "are you there?"]) await shows(page, text);
    // The killed instance may be back by now, as another process.
    expect(pids.get((await instanceOf(ada))!)).toBeOneOf([...pids.values()].filter((pid) => pid !== killed));
    expect((await history(ada)).filter((line) => line.includes("still here"))).toHaveLength(1);
    await allReady();
  });

  it("limits logins on all instances together, and messages", async () => {
    const post = (instance: string) =>
      fetch(`http://${instance}/login`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ name: "eve", password: "four" }),
      }).then(({ status }) => status);
    const statuses = await Promise.all(
      INSTANCES.flatMap((instance) => [1, 2, 3, 4].map(() => post(instance))),
    );
    expect(statuses.sort()).toEqual([...Array(10).fill(204), 429, 429]);
    await bob.getByLabel("Message").evaluate((input) => {
      for (let i = 0; i < 11; i++) Object.assign(input, { value: `flood ${i}` }).form.requestSubmit();
    });
    await shows(bob, "Too many messages.");
  });

  it("moves the nightly job to another instance when its leader is killed", async () => {
    const leader = async () => /: (\S+) deleted/.exec((await jobs(ada)).at(-1) ?? "")?.[1];
    await waitFor(async () => expect(await leader()).toBeDefined());
    const first = (await leader())!;
    process.kill(pids.get(first)!, "SIGKILL");
    await waitFor(async () => expect(await leader()).not.toBe(first));
    await allReady();
  });

  it("is live but not ready without a majority, and has its data after all instances were killed", async () => {
    // The history has the last 100 messages, and the job adds one each second, so an earlier one may be gone.
    await say(ada, "before the crash");
    await shows(bob, "before the crash");
    const [survivor, ...others] = INSTANCES;
    const survivorPid = pids.get(survivor!)!;
    for (const instance of others) process.kill(pids.get(instance)!, "SIGKILL");
    await waitFor(async () => expect(await probe(survivor!, "ready")).toBe(503));
    expect(await probe(survivor!, "live")).toBe(200);
    process.kill(survivorPid, "SIGKILL");
    await waitFor(async () => expect(await probe(survivor!, "live")).toBe(0));
    // The load balancer waits for an instance, because a browser would not ask again for a script.
    expect((await fetch(`http://127.0.0.1:${PORT}/page.mjs`)).status).toBe(200);
    await allReady();
    await ada.reload();
    await shows(ada, "You are ada");
    await shows(ada, "before the crash");
  });

  it("logs out on all instances", async () => {
    await ada.getByRole("button", { name: "Log out" }).click();
    await shows(ada, "You are logged out.");
    await ada.reload();
    await shows(ada, "You are logged out.");
    expect(await (await fetch(`http://${INSTANCES[0]}/metrics`)).text()).toMatch(
      /^ha_cluster_corosync_quorate.* 1$/m,
    );
    expect(pageErrors).toEqual([]);
  });
});

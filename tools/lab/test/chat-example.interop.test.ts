import { once } from "node:events";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { type Browser, chromium, type Page, type WebSocketRoute } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it } from "vitest";

const START = resolve(import.meta.dirname, "../../../examples/chat/start.mjs");
/** Below the range from which the system chooses ports. The instances use the next three. */
const PORT = 28_480;
const INSTANCES = [1, 2, 3].map((offset) => `127.0.0.1:${PORT + offset}`);
const TIMEOUT = { timeout: 30_000 };

const GAP = "Some earlier messages are not shown.";

/** Passes on the WebSocket frames of a page, and lets a test disturb them. */
class Network {
  /** The page's frames that contain this text are not passed on, but collected in `held`. */
  holds: string | null = null;
  readonly held: string[] = [];
  #outage: PromiseWithResolvers<void> | undefined;
  #sides: WebSocketRoute[] = [];

  async route(page: WebSocketRoute): Promise<void> {
    await this.#outage?.promise;
    const server = page.connectToServer();
    this.#sides = [page, server];
    page.onMessage((frame) => {
      if (this.holds !== null && frame.includes(this.holds)) this.held.push(`${frame}`);
      else server.send(frame);
    });
  }

  /** Passes on the held frames. */
  release(): void {
    this.holds = null;
    for (const frame of this.held.splice(0)) this.#sides[1]!.send(frame);
  }

  async cut(): Promise<void> {
    this.#outage = Promise.withResolvers();
    await Promise.all(this.#sides.map((side) => side.close()));
  }

  repair(): void {
    this.#outage?.resolve();
  }
}

const postLogin = (instance: string, name: string) =>
  fetch(`http://${instance}/login`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name, password: "four" }),
  });

/** Logs in without a browser, sends a message for each id at once, and returns the refusals. */
async function sendAtOnce(instance: string, name: string, ids: string[]): Promise<string[]> {
  const cookie = (await postLogin(instance, name)).headers.getSetCookie()[0]!.split(";")[0]!;
  const socket = new WebSocket(`ws://${instance}/socket.io/?EIO=4&transport=websocket`, {
    headers: { cookie },
  });
  const results: string[] = [];
  const send = (index: number) =>
    socket.send(`42${index}${JSON.stringify(["send", { id: ids[index], text: ids[index] }])}`);
  // In Socket.IO's protocol, "40" opens the main namespace, "42" is a request, and "43" is its answer.
  socket.onmessage = ({ data }) => {
    if (data.startsWith("0")) socket.send("40");
    if (data === "2") socket.send("3"); // ping and pong
    if (data.startsWith("40")) for (const index of ids.keys()) send(index);
    const [, index, answer] = /^43(\d+)\[(.*)\]$/.exec(data) ?? [];
    if (answer === undefined) return;
    const { result } = JSON.parse(answer);
    // An answer without a result asks the client to try again.
    if (result === undefined) send(Number(index));
    else if (results.push(result) === ids.length) socket.close();
  };
  await once(socket, "close");
  expect(results).toHaveLength(ids.length);
  return results.filter((refusal) => refusal !== "");
}

describe("the chat example in Chromium", () => {
  let chat: LabProcess;
  let browser: Browser;
  let ada: Page;
  let bob: Page;
  const pids = new Map<string, number>();
  const pageErrors: string[] = [];

  const shows = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor(TIMEOUT);
  const history = (page: Page) => page.locator("li").allTextContents();
  const showsMessage = (page: Page, text: string) =>
    page.locator("li").getByText(text).first().waitFor(TIMEOUT);
  const linesOf = async (page: Page, name: string) =>
    (await history(page)).filter((line) => line.startsWith(`${name}: `));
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

  async function logIn(name: string, password: string, network?: Network): Promise<Page> {
    const page = await browser.newPage({ viewport: { width: 360, height: 740 } });
    if (network) await page.routeWebSocket(/socket\.io/, (route) => network.route(route));
    page.on("pageerror", (error) => pageErrors.push(error.message));
    await page.goto(`http://127.0.0.1:${PORT}/`);
    await submitLogin(page, name, password);
    return page;
  }

  async function submitLogin(page: Page, name: string, password: string): Promise<void> {
    await page.getByLabel("Name").fill(name);
    await page.getByLabel("Password").fill(password);
    await page.keyboard.press("Enter");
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
      await showsMessage(ada, "during the pause");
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
      for (const text of ["still here", "are you there?"]) await showsMessage(page, text);
    // The killed instance may be back by now, as another process.
    expect(pids.get((await instanceOf(ada))!)).toBeOneOf([...pids.values()].filter((pid) => pid !== killed));
    expect((await history(ada)).filter((line) => line.includes("still here"))).toHaveLength(1);
    await allReady();
  });

  it("limits logins on all instances together, and messages", async () => {
    const post = (instance: string) => postLogin(instance, "eve").then(({ status }) => status);
    const statuses = await Promise.all(
      INSTANCES.flatMap((instance) => [1, 2, 3, 4].map(() => post(instance))),
    );
    expect(statuses.sort()).toEqual([...Array(10).fill(204), 429, 429]);
    await bob.getByLabel("Message").evaluate((input) => {
      for (let i = 0; i < 11; i++) Object.assign(input, { value: `flood ${i}` }).form.requestSubmit();
    });
    await shows(bob, "Too many messages.");
  });

  it("keeps the text of each refused message, and sends it again on request", async () => {
    await waitFor(async () => expect(await bob.getByText("Sending").count()).toBe(0));
    const refused = bob.getByText("Too many messages.");
    const floods = async () =>
      [...(await linesOf(bob, "bob")), ...(await refused.allTextContents())]
        .flatMap((line) => /flood (\d+)/.exec(line)?.[1] ?? [])
        .map(Number)
        .sort((a, b) => a - b);
    await waitFor(async () => expect(await floods()).toEqual([...Array(11).keys()]));
    expect(await refused.count()).toBeGreaterThan(1);
    const note = await refused.first().elementHandle();
    await bob.getByRole("button", { name: "Send again" }).first().click();
    await note!.waitForElementState("hidden");
    await waitFor(async () => expect(await floods()).toEqual([...Array(11).keys()]));
  });

  it("stores a message once, and counts it once, however often and wherever it is sent", async () => {
    const ids = ["a", "a", "a", "b", "b", "c", "d", "e", "e"];
    const refusals = await Promise.all(INSTANCES.map((instance) => sendAtOnce(instance, "fay", ids)));
    expect(refusals.flat()).toEqual([]);
    await say(ada, "after fay");
    await showsMessage(ada, "after fay");
    expect((await linesOf(ada, "fay")).sort()).toEqual(["fay: a", "fay: b", "fay: c", "fay: d", "fay: e"]);
  });

  describe("with a connection that fails", () => {
    const network = new Network();
    let page: Page;
    beforeAll(async () => {
      page = await logIn("gus", "five", network);
      await shows(page, "You are gus");
    });
    afterAll(() => page.close());

    it("sends one message at a time, and stores the lines in the order in which they were typed", async () => {
      network.holds = '"send"';
      for (const text of ["line 1", "line 2"]) await say(page, text);
      await waitFor(() => network.held.length > 0);
      await network.cut();
      for (const text of ["line 3", "line 4"]) await say(page, text);
      expect(network.held.splice(0)).toEqual([expect.stringContaining("line 1")]);
      network.release();
      network.repair();
      const expected = [1, 2, 3, 4].map((number) => `gus: line ${number}`);
      for (const reader of [page, bob])
        await waitFor(async () => expect(await linesOf(reader, "gus")).toEqual(expected));
    });

    it("puts missed messages before a newer one that arrives first", async () => {
      await network.cut();
      await sendAtOnce(INSTANCES[0]!, "hal", ["missed"]);
      network.holds = '"history"';
      network.repair();
      await waitFor(() => network.held.length > 0);
      await sendAtOnce(INSTANCES[1]!, "hal", ["newer"]);
      await showsMessage(page, "hal: newer");
      network.release();
      await showsMessage(page, "hal: missed");
      expect(await linesOf(page, "hal")).toEqual(["hal: missed", "hal: newer"]);
      expect((await history(page)).slice(1)).not.toContain(GAP);
    });

    it("marks the gap after more than 100 missed messages, and shows the rest in the order that others saw", async () => {
      await network.cut();
      const senders = Array.from({ length: 21 }, (_, index) => `crowd ${index}`);
      const ids = ["a", "b", "c", "d", "e"];
      await Promise.all(senders.map((name, index) => sendAtOnce(INSTANCES[index % 3]!, name, ids)));
      network.repair();
      const crowd = (lines: string[]) => lines.filter((line) => line.startsWith("crowd"));
      await waitFor(async () => expect(crowd(await history(page))).not.toEqual([]));
      await waitFor(async () => expect(crowd(await history(bob))).toHaveLength(105));
      const lines = await history(page);
      const gap = lines.lastIndexOf(GAP);
      expect(lines.slice(0, gap)).toContain("hal: newer");
      expect(crowd(lines.slice(gap))).toEqual(crowd(await history(bob)).slice(-crowd(lines).length));
      expect(await history(bob)).not.toContain(GAP);
    });

    it("leaves no password, draft or unsent message for the next person after a logout", async () => {
      await network.cut();
      await say(page, "secret of gus");
      await page.getByLabel("Message").fill("draft of gus");
      await page.getByRole("button", { name: "Log out" }).click();
      await shows(page, "may not have been sent");
      for (const label of ["Name", "Password", "Message"])
        expect(await page.getByLabel(label).inputValue()).toBe("");
      network.repair();
      await submitLogin(page, "ida", "six");
      await say(page, "first of ida");
      await showsMessage(page, "ida: first of ida");
      expect(await page.content()).not.toContain("of gus");
    });

    it("does not post an unsent message as the person who has since logged in from another tab", async () => {
      await network.cut();
      await say(page, "secret of ida");
      await page.request.post(`http://127.0.0.1:${PORT}/login`, { data: { name: "jon", password: "seven" } });
      network.repair();
      await shows(page, "You are logged out.");
      await submitLogin(page, "jon", "seven");
      await say(page, "first of jon");
      await showsMessage(page, "jon: first of jon");
      expect(await page.content()).not.toContain("secret of ida");
    });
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

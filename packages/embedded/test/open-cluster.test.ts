import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { type OpenTransport, udpu } from "@corosync/totem";
import { pino } from "pino";
import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { memoryRing } from "./memory-ring.ts";

const PINO_LEVELS = { debug: 20, info: 30 };

let ring: ReturnType<typeof memoryRing>;
beforeEach(() => {
  ring = memoryRing(2);
});

it("delivers a group's messages from one program to another", async () => {
  const [one, two] = await Promise.all([ring.open(1), ring.open(2)]);
  await waitFor(() => two.quorum.isQuorate());
  const group = await one.cpg.join("greetings");
  const sender = await two.cpg.join("greetings");
  await sender.multicast(new TextEncoder().encode("hello"));
  for await (const event of group)
    if (event.type === "message") {
      expect(event.nodeId).toBe(2);
      expect(new TextDecoder().decode(event.data)).toBe("hello");
      break;
    }
});

it("refuses to send clear text to other machines, unless insecure is set", async () => {
  // No machine has this address, so a node that gets as far as its sockets fails in another way.
  const exposed = { members: [{ nodeId: 1, addresses: ["192.0.2.1"] }], transport: udpu({ port: 5405 }) };
  await expect(ring.open(1, exposed)).rejects.toThrow(/^secret: is missing.* 192\.0\.2\.1 /);
  await expect(ring.open(1, { ...exposed, insecure: true })).rejects.toThrow("EADDRNOTAVAIL");
  await expect(ring.open(1, { secret: undefined })).rejects.toThrow("is its environment variable set?");
  await ring.open(1, { members: exposed.members });
});

it("gives the transport an envelope for the secret", async () => {
  const overheads: (number | undefined)[] = [];
  const transport: OpenTransport = (input) => {
    overheads.push(input.envelope?.("corosync2").overheadBytes);
    return ring.options.transport(input);
  };
  await ring.open(1, { transport, secret: "s".repeat(32) });
  expect(overheads).toEqual([expect.any(Number)]);
});

it.each(["group", "cluster"] as const)("sends the waiting messages when the %s is closed", async (closed) => {
  const [one, cluster] = await Promise.all([ring.open(1), ring.open(2)]);
  await waitFor(() => cluster.quorum.isQuorate());
  const reader = await one.cpg.join("last words");
  const group = await cluster.cpg.join("last words");
  const lengths = [...Array<number>(2000).fill(1000), 2_000_000, 1];
  const sent = lengths.map((length) => group.multicast(new Uint8Array(length)));
  const done = Promise.all([...sent, { group, cluster }[closed].close()]);
  const received: number[] = [];
  for await (const event of reader) {
    if (event.type === "message") received.push(event.data.length);
    else if (event.type === "membership" && event.left.length > 0) break;
  }
  await done;
  expect(received).toEqual(lengths);
  await expect(group.multicast(new Uint8Array(1))).rejects.toThrow("CS_ERR_BAD_HANDLE");
});

it("does not warn of lost messages when the cluster is closed while a group is closing", async () => {
  const cluster = await ring.open(1);
  const group = await cluster.cpg.join("last words");
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const sent = group.multicastBatch([new Uint8Array(1)]);
  await Promise.all([group.close(), sent.then(() => cluster.close())]);
  expect(warn).not.toHaveBeenCalled();
});

it("keeps Corosync's window, because a node with members may share a ring with daemons", async () => {
  const { cmap } = await ring.open(1);
  expect(await cmap.get("runtime.config.totem.window_size")).toMatchObject({ value: 50 });
  expect(await cmap.get("runtime.config.totem.max_messages")).toMatchObject({ value: 17 });
});

it("loses quorum when one of two programs closes", async () => {
  const [one, two] = await Promise.all([ring.open(1), ring.open(2)]);
  await waitFor(() => one.quorum.isQuorate());
  expect(one.connected).toBe(true);
  const quorum = await one.quorum.track();
  const lost = new Promise<void>((resolve) => {
    quorum.on("quorum", ({ quorate }) => {
      if (!quorate) resolve();
    });
  });
  await two.close();
  await lost;
});

it("excludes an unresponsive node after the default failure timeout", { tags: "slow" }, async () => {
  const log: string[] = [];
  let silence = (): void => undefined;
  const transport: OpenTransport = async (input) => {
    const opened = await ring.options.transport(input);
    silence = () => opened.block([2]);
    return opened;
  };
  const one = await ring.open(1, { transport, logger: pino({}, { write: (line) => log.push(line) }) });
  await ring.open(2);
  await waitFor(async () => expect(await one.quorum.isQuorate()).toBe(true));
  // biome-ignore lint/plugin: the nodes exchange their failure timeouts, which nothing outside the ring shows
  await sleep(100);
  silence();
  await waitFor(async () => expect(await one.quorum.isQuorate()).toBe(false));
  expect(log).toContainEqual(expect.stringContaining("node 2 did not answer (failure_timeout expired)"));
});

it("warns when the program blocks the event loop for longer than the timeout", { tags: "slow" }, async () => {
  await ring.open(1, { settings: { tokenTimeoutMs: 500 } });
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  // Let the event loop run, so that the watch starts.
  // biome-ignore lint/plugin: the watch measures the real event loop
  await sleep(150);
  const endMs = performance.now() + 1200;
  while (performance.now() < endMs);
  await waitFor(() => expect(warn).toHaveBeenCalled());
  expect(warn.mock.calls[0]![0]).toMatch(/^The event loop was blocked for [1-9]\d*\.\d s, .* after 0\.5 s/);
});

it("logs to a child of the pino logger for each subsystem", async () => {
  const lines: unknown[] = [];
  const logger = pino({ base: { app: "mine" } }, { write: (line) => lines.push(JSON.parse(line)) });
  await ring.open(1, { logger });
  const logged = (subsys: string, text: string) =>
    expect.objectContaining({
      level: PINO_LEVELS.info,
      app: "mine",
      subsys,
      msg: expect.stringContaining(text),
    });
  expect(lines).toContainEqual(logged("TOTEM", "A new membership"));
  expect(lines).toContainEqual(logged("MAIN", "Completed service synchronization"));
  expect(lines).not.toContainEqual(expect.objectContaining({ level: PINO_LEVELS.debug }));
});

it("stops the node, but not the program, when another node kills it", { tags: "slow" }, async () => {
  const [one, two] = await Promise.all([ring.open(1), ring.open(2)]);
  await waitFor(async () => expect(await one.quorum.isQuorate()).toBe(true));
  const group = await two.cpg.join("greetings");
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  await one.cfg.kill(2, "test");
  await waitFor(() =>
    expect(warn).toHaveBeenCalledWith("Node 2 has stopped: it was killed", "ClusterWarning"),
  );
  expect(await group.closed).toMatchObject({ code: "CS_ERR_LIBRARY" });
  await waitFor(async () => expect(await one.quorum.isQuorate()).toBe(false));
});

it("refuses a reload, because there is no file", async () => {
  const { cfg } = await ring.open(1);
  await expect(cfg.reload()).rejects.toMatchObject({ code: "CS_ERR_NOT_SUPPORTED" });
});

it("keeps the other settings when a key of totem is written", async () => {
  const { cmap } = await ring.open(1, { settings: { tokenTimeoutMs: 700, windowSizePackets: 80 } });
  await cmap.set("totem.join", "u32", 60);
  const values = ["join", "token", "window_size"].map((key) => cmap.get(`runtime.config.totem.${key}`));
  expect(await Promise.all(values)).toMatchObject([{ value: 60 }, { value: 700 }, { value: 80 }]);
});

it("warns of a node that is not among its members", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  const now = vi.spyOn(performance, "now");
  onTestFinished(() => void vi.restoreAllMocks());
  const transport = vi.fn(ring.options.transport);
  await ring.open(1, { transport });
  const startMs = performance.now();
  for (let seconds = 0; seconds <= 11; seconds++) {
    now.mockReturnValueOnce(startMs + 1000 * seconds);
    transport.mock.lastCall?.[0].unlistedSender?.("node 3");
  }
  expect(warn).toHaveBeenCalledWith(
    expect.stringMatching(/^members: node 1 .* from node 3,/),
    "ClusterWarning",
  );
});

it("warns when it stays alone, until it is closed", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers().restoreAllMocks());
  const cluster = await ring.open(1);
  await cluster.cpg.join("needs a ring");
  vi.advanceTimersByTime(30_000);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("node 1 has been alone"), "ClusterWarning");
  await cluster.close();
  expect(vi.getTimerCount()).toBe(0);
});

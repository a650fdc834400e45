import { waitFor } from "@corosync/lab-process";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { warningOfUnlisted } from "../src/create-ring/sender-warnings.ts";
import {
  createMemoryNetwork,
  createRing,
  knet,
  type Member,
  type OpenTransport,
  type TotemSettings,
  type TransportInput,
  udpu,
} from "../src/index.ts";
import { totemConfig } from "../src/internal.ts";
import { freePort, loopbackNetwork, openTransport, SHORT_TIMEOUTS } from "./socket-ring.ts";

const SECRET = { secret: "s".repeat(32) };
const member = (nodeId: number, network = "10.0.0") => ({ nodeId, addresses: [`${network}.${nodeId}`] });

/** Each as "node: sender". */
let warnings: string[];
const warn = (text: string | Error) =>
  void warnings.push(
    `${text}`.replace(/^members: node (\d+) keeps getting packets from (.*?), .*/, "$1: $2"),
  );

beforeEach(() => {
  warnings = [];
  onTestFinished(() => {
    vi.useRealTimers();
    vi.restoreAllMocks();
  });
});

describe("createRing", () => {
  async function start(transport: OpenTransport, nodeId: number, listed: readonly number[]) {
    const opening = createRing({ nodeId, members: listed.map((id) => member(id)), transport });
    await vi.advanceTimersByTimeAsync(100);
    const ring = await opening;
    onTestFinished(() => ring.close());
    return ring;
  }

  beforeEach(() => {
    vi.spyOn(process, "emitWarning").mockImplementation(warn);
    vi.useFakeTimers();
  });

  it("warns a member that returns with an old list", { tags: "slow" }, async () => {
    const { transport } = createMemoryNetwork();
    for (const id of [1, 2, 4]) await start(transport, id, [1, 2, 3, 4]);
    const returned = await start(transport, 3, [1, 2, 3]);
    await vi.advanceTimersByTimeAsync(15_000);
    expect(returned.members).toEqual([3]);
    expect(warnings).toEqual(["3: node 4"]);
    expect(process.emitWarning).toHaveBeenCalledWith(expect.any(String), "ClusterWarning");
  });

  it("warns a member that the others do not list, once each time", { tags: "slow" }, async () => {
    const { transport } = createMemoryNetwork();
    const one = await start(transport, 1, [1]);
    const two = await start(transport, 2, [1, 2]);
    const alone = () => warnings.filter((text) => text.includes("has been alone"));
    await vi.advanceTimersByTimeAsync(25_000);
    expect(alone()).toEqual([]);
    await vi.advanceTimersByTimeAsync(45_000);
    expect(alone()).toEqual([expect.stringContaining("node 2 has been alone for about 30 s")]);
    await one.setMemberList([1, 2].map((id) => member(id)));
    await vi.advanceTimersByTimeAsync(40_000);
    expect([two.members, alone().length]).toEqual([[1, 2], 1]);
    await one.leave();
    await vi.advanceTimersByTimeAsync(35_000);
    expect(alone()).toHaveLength(2);
    await two.leave();
    await vi.advanceTimersByTimeAsync(100);
    expect(vi.getTimerCount()).toBe(0);
  });

  it("does not warn of late starts, a list that arrives late, a member that is down, or one that has left", {
    tags: "slow",
  }, async () => {
    const { transport } = createMemoryNetwork();
    const one = await start(transport, 1, [1, 2, 9]);
    await vi.advanceTimersByTimeAsync(15_000);
    const two = await start(transport, 2, [1, 2, 9]);
    const three = await start(transport, 3, [1, 2, 3, 9]);
    for (const ring of [one, two]) {
      await vi.advanceTimersByTimeAsync(4000);
      await ring.setMemberList([1, 2, 3, 9].map((id) => member(id)));
    }
    await vi.advanceTimersByTimeAsync(15_000);
    expect(one.members).toEqual([1, 2, 3]);
    await three.leave();
    for (const ring of [one, two]) await ring.setMemberList([1, 2, 9].map((id) => member(id)));
    await vi.advanceTimersByTimeAsync(15_000);
    expect(warnings).toEqual([]);
  });
});

describe("the warning of an unlisted sender", () => {
  /** Returns a function that reports one packet of each sender, `count` times. */
  function openWarner(settings: TotemSettings = {}) {
    vi.useFakeTimers();
    const open = vi.fn<OpenTransport>();
    const input = { nodeId: 1, members: [], config: totemConfig(2, settings), log: () => undefined };
    void warningOfUnlisted(open, warn)(input);
    return (senders: readonly string[], count: number, intervalMs: number) => {
      for (let i = 0; i < count; i++) {
        for (const sender of senders) open.mock.lastCall?.[0].unlistedSender?.(sender);
        vi.advanceTimersByTime(intervalMs);
      }
    };
  }

  it("is not caused by stray packets", () => {
    openWarner()(["stray"], 100, 5000);
    expect(warnings).toEqual([]);
  });

  it("allows for the rare packets of a ring with a long token timeout", () => {
    openWarner({ tokenTimeoutMs: 60_000 })(["slow"], 10, 12_000);
    expect(warnings).toEqual(["1: slow"]);
  });

  it("is emitted at most 16 times an hour, however many senders there are", () => {
    const send = openWarner();
    const forged = (round: number) => Array.from({ length: 50 }, (_, i) => `10.0.${round}.${i}`);
    for (let round = 0; round < 10; round++) send(forged(round), 20, 1000);
    expect(warnings).toHaveLength(16);
    vi.advanceTimersByTime(3_600_000);
    send(["later"], 20, 1000);
    expect(warnings.slice(16)).toEqual(["1: later"]);
  });
});

describe.each([
  ["without a secret", {}],
  ["with a secret", SECRET],
])("a transport %s", (_name, protection) => {
  const overKnet = (port: number) => knet({ links: [{ port, pingIntervalMs: 50 }] });
  const overUdpu = (port: number) => udpu({ port });

  /** Returns the ring, and the senders that its transport reports. */
  async function start(
    open: OpenTransport,
    nodeId: number,
    members: readonly Member[],
    more: TotemSettings = {},
  ) {
    const senders = new Set<string>();
    const unlistedSender: TransportInput["unlistedSender"] = (sender) => void senders.add(sender);
    const transport: OpenTransport = (input) => open({ ...input, unlistedSender });
    const settings = { ...SHORT_TIMEOUTS, ...more };
    const ring = await createRing({ nodeId, members, transport, settings, ...protection });
    onTestFinished(() => ring.close());
    return { ring, senders };
  }

  it.each([
    { name: "udpu", over: overUdpu, isById: false },
    { name: "knet", over: overKnet, isById: false },
    { name: "udp", over: (port: number) => openTransport("udp", { port }), isById: true },
  ])("reports a new node and a removed one, over $name", { tags: "slow" }, async ({ over, isById }) => {
    const network = loopbackNetwork();
    const transport = over(await freePort(`${network}.1`));
    const list = (...ids: number[]) => ids.map((id) => member(id, network));
    const one = await start(transport, 1, list(1, 2));
    await start(transport, 2, list(1, 2));
    await one.ring.waitForMembers(2);
    expect(one.senders.size).toBe(0);
    await one.ring.setMemberList(list(1));
    await start(transport, 3, list(1, 3));
    await waitFor(() => one.senders.size === 2);
    expect(one.senders).toEqual(new Set([`${network}.2`, isById ? "node 3" : `${network}.3`]));
  });

  it.each([
    ["udpu", overUdpu],
    ["knet", overKnet],
  ])("reports an unlisted id at the address of a member, over %s", async (_name, over) => {
    const network = loopbackNetwork();
    const transport = over(await freePort(`${network}.1`));
    const [first, second] = [member(1, network), member(2, network)];
    const { senders } = await start(transport, 1, [first, second]);
    await start(transport, 3, [first, { ...second, nodeId: 3 }]);
    await waitFor(() => senders.size > 0);
    expect([...senders]).toEqual(["node 3"]);
  });

  it("does not report the strangers among which an embedded node finds its peers", async () => {
    const network = loopbackNetwork();
    const port = await freePort(`${network}.1`);
    const [first, second] = [member(1, network), member(2, network)];
    const one = await start(udpu({ port, hearsAll: true }), 1, [first, second]);
    // The joins of this node arrive before those of the one that starts after it.
    await start(udpu({ port }), 3, [first, member(3, network)]);
    await start(udpu({ port }), 2, [first, second]);
    await one.ring.waitForMembers(2);
    expect(one.senders.size).toBe(0);
  });
});

import type { LinkStatus, Member } from "@corosync/totem";
import { SYSTEM_LOOP } from "@corosync/totem/internal";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { MemberNames } from "./member-names.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const SELF: Member = { nodeId: 1, addresses: ["10.0.0.1"] };
const named = (nodeId: number, address: string | null = null): Member => ({
  nodeId,
  addresses: [address],
  names: [`n${nodeId}`],
});
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);

/** Node 1 with a ring that only keeps lists, and a resolver that answers from `hosts` after `delaysMs`. */
function start(members: readonly Member[], links?: (nodeId: number) => readonly LinkStatus[]) {
  const hosts: Record<string, readonly string[]> = {};
  const delaysMs: Record<string, number> = {};
  const ring = {
    members,
    totem: { members: [1] },
    transport: { port: 5405, ...(links && { links }) },
    setMemberList: vi.fn(async (next: readonly Member[]) => {
      ring.members = next;
    }),
  };
  const pending = new Set<string>();
  const lookup = vi.fn(async (name: string) => {
    pending.add(name);
    // biome-ignore lint/plugin: the timers are fake
    await new Promise((resolve) => setTimeout(resolve, delaysMs[name] ?? 1));
    pending.delete(name);
    return hosts[name] ?? Promise.reject(new Error("ENOTFOUND"));
  });
  const warnings: string[] = [];
  const logs: string[] = [];
  const changed: number[] = [];
  const names = new MemberNames(
    1,
    ring,
    {
      loop: { ...SYSTEM_LOOP, now: () => Date.now() },
      log: (_subsystem, level, text) => logs.push(`${level}: ${text}`),
      lookup,
      warn: (text) => warnings.push(text),
    },
    (nodeId) => changed.push(nodeId),
  );
  names.start();
  const addresses = () => ring.members.slice(1).flatMap((member) => member.addresses);
  return { names, ring, hosts, delaysMs, lookup, pending, warnings, logs, changed, addresses };
}

it("gives a member its address when its name appears, and logs the wait once", async () => {
  const { hosts, addresses, logs, warnings, changed } = start([SELF, named(2)]);
  await pass(2000);
  expect(addresses()).toEqual([null]);
  hosts["n2"] = ["10.0.0.2"];
  await pass(1000);
  expect(addresses()).toEqual(["10.0.0.2"]);
  expect(changed).toEqual([2]);
  expect(warnings).toEqual([]);
  expect(logs).toEqual([
    "warning: The name n2 of node 2 does not resolve. The node is treated as absent until its name resolves.",
    "notice: The name n2 of node 2 resolves to 10.0.0.2",
  ]);
});

it("leaves a member in the ring alone, and follows its name once it has left", async () => {
  const { ring, hosts, lookup, addresses } = start([SELF, named(2, "10.0.0.2")]);
  hosts["n2"] = ["10.0.0.22"];
  ring.totem.members = [1, 2];
  await pass(60_000);
  expect(lookup.mock.calls.length).toBe(1);
  expect(addresses()).toEqual(["10.0.0.2"]);
  ring.totem.members = [1];
  await pass(250);
  expect(addresses()).toEqual(["10.0.0.22"]);
});

it("follows the name of a link that is down, although the member is in the ring", async () => {
  const { ring, hosts, addresses } = start(
    [
      { nodeId: 1, addresses: ["10.0.0.1", "fd00::1"] },
      { nodeId: 2, addresses: ["10.0.0.2", "fd00::2"], names: ["a", "b"] },
    ],
    () => [true, false].map((connected) => ({ connected }) as LinkStatus),
  );
  ring.totem.members = [1, 2];
  Object.assign(hosts, { a: ["10.0.0.22"], b: ["10.0.1.22", "fd00::22"] });
  await pass(1000);
  expect(addresses()).toEqual(["10.0.0.2", "fd00::22"]);
});

it("asks rarely for a member that stays away, but promptly after a packet from an unlisted address", async () => {
  const { names, hosts, lookup, addresses } = start([SELF, named(2, "10.0.0.2")]);
  await pass(60_000);
  lookup.mockClear();
  await pass(52_000);
  expect(lookup.mock.calls.length).toBe(10);
  expect(addresses()).toEqual(["10.0.0.2"]);
  lookup.mockClear();
  for (let ms = 0; ms < 1000; ms++) {
    names.heardUnlisted("10.0.0.99");
    await pass(1);
  }
  expect(lookup).toHaveBeenCalledTimes(5);
  hosts["n2"] = ["10.0.0.22"];
  names.heardUnlisted("10.0.0.22");
  await pass(250);
  expect(addresses()).toEqual(["10.0.0.22"]);
});

it("keeps addresses while lookups hang, and leaves a thread of the resolver to other names", async () => {
  const slow = [2, 3, 4].map((nodeId) => named(nodeId, `10.0.0.${nodeId}`));
  const { hosts, delaysMs, pending, addresses } = start([SELF, ...slow, named(5)]);
  Object.assign(delaysMs, { n2: 10_000, n3: 10_000, n4: 10_000 });
  for (let ms = 0; ms < 90_000; ms += 100) {
    await pass(100);
    const hanging = [...pending].filter((name) => name !== "n5");
    expect(hanging.length).toBeLessThanOrEqual(ms < 30_000 ? 2 : 1);
  }
  hosts["n5"] = ["10.0.0.5"];
  await pass(5500);
  expect(addresses()).toEqual(["10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"]);
});

it("lets members exchange their addresses, without a warning", async () => {
  const { hosts, addresses, warnings } = start([SELF, named(2, "10.0.0.2"), named(3, "10.0.0.3")]);
  Object.assign(hosts, { n2: ["10.0.0.2"], n3: ["10.0.0.3"] });
  await pass(1000);
  Object.assign(hosts, { n2: ["10.0.0.3"], n3: ["10.0.0.2"] });
  await pass(2000);
  expect(addresses()).toEqual(["10.0.0.3", "10.0.0.2"]);
  expect(warnings).toEqual([]);
});

it("takes an address from a member whose name is gone", async () => {
  const { hosts, addresses, changed } = start([SELF, named(2, "10.0.0.2"), named(3, "10.0.0.3")]);
  hosts["n2"] = ["10.0.0.3"];
  await pass(1000);
  expect(addresses()).toEqual(["10.0.0.3", null]);
  expect(changed).toEqual([2, 3]);
});

it("uses this node's address family for members that share a host and differ in port", async () => {
  const local = (nodeId: number) => ({ nodeId, addresses: [null], names: ["localhost"], port: nodeId });
  const { hosts, addresses, warnings } = start([
    { ...local(1), addresses: ["127.0.0.1"] },
    local(2),
    local(3),
  ]);
  hosts["localhost"] = ["::1", "127.0.0.1", "127.0.0.1"];
  await pass(5000);
  expect(addresses()).toEqual(["127.0.0.1", "127.0.0.1"]);
  expect(warnings).toEqual([]);
});

it.each([
  {
    answers: { n2: ["10.0.0.1", "10.0.0.2"] },
    expected: ["10.0.0.2", null],
    warning:
      "The name n2 of node 2 resolves to several addresses (10.0.0.1, 10.0.0.2). Use a name that has only the address of that node.",
  },
  {
    answers: { n2: ["10.0.0.2"], n3: ["10.0.0.2"] },
    expected: ["10.0.0.2", null],
    warning:
      "The name n3 of node 3 resolves to 10.0.0.2, but node 2 (n2) already uses that address with the same port. Correct the name, or give each node its own address or port.",
  },
  {
    answers: { n2: ["10.0.0.1"] },
    expected: [null, null],
    warning:
      "The name n2 of node 2 resolves to 10.0.0.1, but this node (10.0.0.1) already uses that address with the same port. Correct the name, or give each node its own address or port.",
  },
  {
    answers: { n2: ["fd00::2"] },
    expected: [null, null],
    warning:
      "The name n2 of node 2 resolves only to fd00::2, but this node uses 10.0.0.1. Give the name an IPv4 address.",
  },
])("warns once about $answers", async ({ answers, expected, warning }) => {
  const { hosts, addresses, warnings } = start([SELF, named(2), named(3)]);
  Object.assign(hosts, answers);
  await pass(60_000);
  expect(addresses()).toEqual(expected);
  expect(warnings).toEqual([warning]);
});

it("warns once when this node has a loopback address and a member is on another machine", async () => {
  const { hosts, warnings } = start([{ ...named(1), addresses: ["127.0.1.1"] }, named(2), named(3)]);
  Object.assign(hosts, { n2: ["10.0.0.2"], n3: ["10.0.0.3"] });
  await pass(60_000);
  expect(warnings).toEqual([expect.stringMatching(/^The name n1 of this node resolves to 127\.0\.1\.1, /)]);
});

it("prefers the address that packets come from when a name has several", async () => {
  const { names, hosts, addresses } = start([SELF, named(2, "10.0.0.2")]);
  hosts["n2"] = ["10.0.0.2", "10.0.0.22"];
  names.heardUnlisted("10.0.0.22");
  await pass(250);
  expect(addresses()).toEqual(["10.0.0.22"]);
});

it("keeps known addresses in a new list, looks up new names, and forgets removed ones", async () => {
  const { names, hosts, delaysMs, addresses } = start([SELF, named(2, "10.0.0.22"), named(3)]);
  Object.assign(hosts, { n4: ["10.0.0.4"] });
  delaysMs["n3"] = 500;
  await pass(300);
  hosts["n3"] = ["10.0.0.3"];
  await names.setMemberList([SELF, named(2), named(4)]);
  await pass(1000);
  expect(addresses()).toEqual(["10.0.0.22", "10.0.0.4"]);
});

it("repeats a change that the transport could not apply", async () => {
  const { ring, hosts, logs } = start([SELF, named(2)]);
  hosts["n2"] = ["10.0.0.2"];
  ring.setMemberList.mockImplementationOnce(async (next) => {
    ring.members = next;
    throw new Error("EMFILE");
  });
  await pass(5000);
  expect(ring.setMemberList).toHaveBeenCalledTimes(2);
  expect(logs.at(-1)).toBe("error: The new address of a member could not be applied yet: EMFILE");
});

it("has no timer without names", () => {
  start([SELF, { nodeId: 2, addresses: ["10.0.0.2"] }]);
  expect(vi.getTimerCount()).toBe(0);
});

it("does nothing after it is closed", async () => {
  const { names, hosts, addresses } = start([SELF, named(2)]);
  hosts["n2"] = ["10.0.0.2"];
  names.close();
  await pass(10);
  expect(addresses()).toEqual([null]);
  expect(vi.getTimerCount()).toBe(0);
});

import type { ServiceEngine } from "@corosync/engine";
import { TestRing } from "@corosync/engine/testing";
import { afterEach, describe, expect, it } from "vitest";
import {
  type Cluster,
  type ConnectOptions,
  type CpgGroup,
  connect,
  type Membership,
  type MembershipEvent,
} from "../src/index.ts";
import { startDaemon } from "./start-daemon.ts";

const clusters: Cluster[] = [];
afterEach(async () => {
  for (const cluster of clusters.splice(0)) await cluster.close();
});

async function connected(options: ConnectOptions): Promise<Cluster> {
  const cluster = await connect(options);
  clusters.push(cluster);
  return cluster;
}

const nameOf = (group: CpgGroup) => new TextDecoder().decode(group.name);

/** Summarizes an event: its source, its type, and the ring or nodes that it concerns. */
function describeEvent(event: MembershipEvent): string {
  if (event.type === "disconnected" || event.type === "reconnected") return event.type;
  const source = event.type === "cpg" ? nameOf(event.group) : event.type;
  const inner = event.event;
  if (inner.type === "configuration" || inner.type === "members")
    return `${source} ${inner.type} ${inner.ringId.sequence} [${inner.members}]`;
  if (inner.type === "quorum") return `${source} ${inner.quorate ? "quorate" : "not quorate"}`;
  if (inner.type !== "membership") return `${source} ${inner.type}`;
  const changes = [...inner.left, ...inner.joined].map(({ nodeId, reason }) => `${nodeId} ${reason}`);
  return `${source} ${changes}`;
}

/** The next events. */
async function take(membership: Membership, count: number): Promise<string[]> {
  const taken: string[] = [];
  for await (const event of membership) {
    taken.push(describeEvent(event));
    if (taken.length === count) break;
  }
  return taken;
}

describe("membership events", () => {
  it("follow the documented order, and groups the order in which they were given", async () => {
    const ring = new TestRing();
    const here = startDaemon(ring, 1, { voters: [1, 2] });
    const there = startDaemon(ring, 2, { voters: [1, 2] });
    ring.form(1, 2);
    const cluster = await connected({ open: here.open });
    const other = await connected({ open: there.open });
    for (const name of ["a", "b"]) await other.cpg.join(name, { pid: 2 });
    const groups = [await cluster.cpg.join("b", { pid: 1 }), await cluster.cpg.join("a", { pid: 1 })];
    await using membership = await cluster.membership({ groups });
    expect(await take(membership, 8)).toEqual([
      "b 1 join",
      "a 1 join",
      "b configuration 4 [1,2]",
      "a configuration 4 [1,2]",
      "quorum members 4 [1,2]",
      "votequorum members 4 [1,2]",
      "quorum quorate",
      "votequorum quorate",
    ]);
    await there.kill();
    ring.form(1);
    expect(await take(membership, 8)).toEqual([
      "b 2 nodeDown",
      "a 2 nodeDown",
      "b configuration 8 [1]",
      "a configuration 8 [1]",
      "quorum members 8 [1]",
      "votequorum members 8 [1]",
      "quorum not quorate",
      "votequorum not quorate",
    ]);
  });

  it("include only members and groups without a quorum provider", async () => {
    const ring = new TestRing();
    const { open } = startDaemon(ring, 1);
    startDaemon(ring, 2);
    ring.form(1, 2);
    const cluster = await connected({ open });
    const groups = [await cluster.cpg.join("g", { pid: 1 })];
    await using membership = await cluster.membership({ groups });
    ring.form(1);
    await groups[0]!.multicast(new Uint8Array(1));
    expect(await take(membership, 7)).toEqual([
      "g 1 join",
      "g configuration 4 [1,2]",
      "quorum members 4 [1,2]",
      "quorum quorate",
      "g configuration 8 [1]",
      "quorum members 8 [1]",
      "g message",
    ]);
  });

  it("do not wait for the decision of a provider other than votequorum", async () => {
    let decide: (ring: number) => void = () => undefined;
    const provider = (): ServiceEngine => ({
      id: 9,
      name: "other",
      description: "another provider",
      subsystem: "OTHER",
      ipcName: null,
      unloadPriority: 1,
      requests: [],
      messages: [],
      sync: null,
      start: ({ quorum }) => {
        quorum.provide();
        decide = (sequence) => quorum.report([1], true, { representative: 1, sequence });
      },
    });
    const ring = new TestRing();
    const { open } = startDaemon(ring, 1, { voters: [1], provider });
    ring.form(1);
    const cluster = await connected({ open });
    const groups = [await cluster.cpg.join("g", { pid: 1 })];
    await using membership = await cluster.membership({ groups });
    await groups[0]!.multicast(new Uint8Array(1));
    expect(await take(membership, 5)).toEqual([
      "g 1 join",
      "g configuration 4 [1]",
      "quorum members 4 [1]",
      "quorum not quorate",
      "g message",
    ]);
    decide(4);
    expect(await take(membership, 1)).toEqual(["quorum quorate"]);
  });

  it("keep their order after the daemon restarts", async () => {
    const ring = new TestRing();
    let node = startDaemon(ring, 1, { voters: [1] });
    ring.form(1);
    const cluster = await connected({
      open: (service, signal) => node.open(service, signal),
      reconnect: { initialMs: 1, maxMs: 4 },
    });
    const groups = [await cluster.cpg.join("g", { pid: 1 })];
    await using membership = await cluster.membership({ groups });
    const all = (sequence: number) => [
      "g 1 join",
      `g configuration ${sequence} [1]`,
      `quorum members ${sequence} [1]`,
      `votequorum members ${sequence} [1]`,
      "quorum quorate",
      "votequorum quorate",
    ];
    expect(await take(membership, 6)).toEqual(all(4));
    await node.kill();
    expect(await take(membership, 1)).toEqual(["disconnected"]);
    node = startDaemon(ring, 1, { voters: [1] });
    ring.form(1);
    expect(await take(membership, 7)).toEqual(["reconnected", ...all(8)]);
  });

  it("are yielded before the error when the daemon dies during a change", async () => {
    const ring = new TestRing();
    const { open, kill } = startDaemon(ring, 1, { voters: [1, 2] });
    const there = startDaemon(ring, 2, { voters: [1, 2] });
    const other = await connected({ open: there.open });
    ring.form(1, 2);
    await other.cpg.join("g", { pid: 2 });
    const cluster = await connected({ open });
    const groups = [await cluster.cpg.join("g", { pid: 1 })];
    await using membership = await cluster.membership({ groups });
    await take(membership, 6);
    await there.kill();
    // The services after cpg never finish synchronizing.
    for (const { service } of ring.change(1)) if (service === "corosync_quorum") break;
    await kill();
    expect(await take(membership, 2)).toEqual(["g 2 nodeDown", "g configuration 8 [1]"]);
    await expect(take(membership, 1)).rejects.toThrow("CS_ERR_LIBRARY");
  });

  it("include the previous ring's decision when tracking starts during a change", async () => {
    const ring = new TestRing();
    const { open } = startDaemon(ring, 1, { voters: [1, 2] });
    startDaemon(ring, 2, { voters: [1, 2] });
    ring.form(1);
    // The change takes a step each time that it is iterated.
    const change = ring.change(1, 2);
    const cluster = await connected({
      open: (service, signal) => {
        // Begin the change after quorum is tracked and before votequorum is, which answers even during a change.
        if (service === "votequorum") change.next();
        return open(service, signal);
      },
    });
    await using membership = await cluster.membership();
    for (const _ of change);
    expect(await take(membership, 8)).toEqual([
      "quorum members 4 [1]",
      "quorum not quorate",
      "quorum members 8 [1,2]",
      "votequorum members 8 [1,2]",
      "quorum quorate",
      "votequorum not quorate",
      "votequorum members 8 [1,2]",
      "votequorum quorate",
    ]);
  });
});

import { waitFor } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import { totemConfig } from "../src/internal.ts";
import { LONG_TIMEOUTS, type Node, openNodes, TRANSPORTS } from "./socket-ring.ts";

const BARE = () => null;
const settings = () => ({ tokenTimeoutMs: 500 });

function isRing(nodes: readonly Node[]): boolean {
  return nodes.every(({ totem }) => totem.state === "operational" && totem.members.length === nodes.length);
}

describe.each(TRANSPORTS)("the member list of a live ring on sockets, %s", (transport) => {
  it("removes a node, stops exchanging packets with it, and adds it again", async () => {
    const { nodes, members, network } = await openNodes(3, BARE, { transport, settings });
    const rest = nodes.slice(0, 2);
    await waitFor(() => isRing(nodes));
    await Promise.all(rest.map(({ driver }) => driver.setMemberList(members.slice(0, 2))));
    await waitFor(() => isRing(rest));
    rest[0]!.send("without");
    await waitFor(() => rest.every(({ messages }) => messages.includes("without")));

    // Node 3 keeps looking for the others. If they heard it, they would form a ring with it.
    const { counters } = nodes[2]!.totem;
    const searches = (): number => counters.memb_merge_detect_tx + counters.memb_join_tx;
    const before = searches();
    await waitFor(() => searches() > before + 3);
    // On a slow machine they may be replacing a lost token just now, but node 3 must not even be a candidate.
    for (const { totem } of rest) expect(totem.processors).not.toContain(3);
    await waitFor(() => isRing(rest));
    if (transport === "udpu") {
      const lines = rest[1]!.logs.filter((line) => line.includes("udpu peer"));
      expect(lines.at(-1)).toBe(`notice Removed the udpu peer ${network}.3`);
    }

    await Promise.all(rest.map(({ driver }) => driver.setMemberList(members)));
    await waitFor(() => isRing(nodes));
    nodes[2]!.send("back");
    await waitFor(() => nodes.every(({ messages }) => messages.at(-1) === "back"));
  });

  it("adds a previously unconfigured node while messages are in flight", async () => {
    const { nodes, members, network, openNode } = await openNodes(2, BARE, { transport, settings });
    await waitFor(() => isRing(nodes));
    const list = [...members, { nodeId: 3, addresses: [`${network}.3`] }];
    for (let i = 0; i < 500; i++) nodes[i % 2]!.send(`before ${i}`);
    await Promise.all(nodes.map(({ driver }) => driver.setMemberList(list)));
    const third = await openNode(2, list);
    for (let i = 0; i < 500; i++) nodes[i % 2]!.send(`after ${i}`);
    const all = [...nodes, third];
    await waitFor(() => isRing(all));
    third.send("hello");
    await waitFor(() => nodes.every(({ messages }) => messages.length === 1001));
    expect(nodes[1]!.messages).toEqual(nodes[0]!.messages);
    await waitFor(() => third.messages.at(-1) === nodes[0]!.messages.at(-1));
    expect(nodes[0]!.messages.slice(-third.messages.length)).toEqual(third.messages);
  });

  it("follows a node to another address", async () => {
    const { nodes, members, network } = await openNodes(2, BARE, { transport, settings });
    await waitFor(() => isRing(nodes));
    const moved = [members[0]!, { nodeId: 2, addresses: [`${network}.9`] }];
    await nodes[0]!.driver.setMemberList(moved);
    await waitFor(() => nodes[0]!.totem.members.length === 1);
    await nodes[0]!.driver.setMemberList(members);
    await waitFor(() => isRing(nodes));
  });

  it("accepts concurrent changes, and the last one wins", async () => {
    const { nodes, members } = await openNodes(3, BARE, { transport, settings });
    await waitFor(() => isRing(nodes));
    const lists = [members.slice(0, 2), members, members.slice(0, 1), members.slice(0, 2), members];
    await Promise.all(lists.map((list) => nodes[0]!.driver.setMemberList(list)));
    nodes[0]!.send("all");
    await waitFor(() => isRing(nodes) && nodes.every(({ messages }) => messages.includes("all")));
  });
});

describe("other changes of a live ring on sockets", () => {
  it("rejects a list that omits this node, changes its address, or mixes address families", async () => {
    const { nodes, members, network } = await openNodes(1, BARE);
    const { driver } = nodes[0]!;
    await expect(driver.setMemberList([])).rejects.toThrow("1 is not in the member list");
    const elsewhere = [{ nodeId: 1, addresses: [`${network}.8`] }];
    await expect(driver.setMemberList(elsewhere)).rejects.toThrow(
      `cannot change this node's address from ${network}.1`,
    );
    const mixed = [...members, { nodeId: 2, addresses: ["::1"] }];
    await expect(driver.setMemberList(mixed)).rejects.toThrow(
      'address "::1" of node 2 is not an IPv4 address',
    );
    await waitFor(() => isRing(nodes));
  });

  it.each([
    { change: "shorter", fromMs: 5000, toMs: 400 },
    { change: "longer", fromMs: 400, toMs: 1500 },
  ])("finds a silent node after a token timeout made $change", async ({ fromMs, toMs }) => {
    const { nodes } = await openNodes(3, BARE, { settings: () => ({ tokenTimeoutMs: fromMs }) });
    await waitFor(() => isRing(nodes));
    const config = totemConfig(3, { tokenTimeoutMs: toMs });
    for (const { totem } of nodes) totem.reconfigure(config);
    const reconfiguredMs = performance.now();
    // A running timer keeps its old timeout, so a message makes the token visit each node and re-arm it.
    nodes[0]!.send("new values");
    await waitFor(() => nodes.every(({ messages }) => messages.length === 1));
    const survivors = nodes.slice(0, 2);
    for (const { logs } of survivors) logs.length = 0;
    nodes[2]!.totem.stop();
    const logged = () => survivors.flatMap(({ logs }) => logs).join("\n");
    await waitFor(() => expect(logged()).toContain(`token timed out (${toMs}ms)`));
    // reconfigure.test.ts checks the upper bound, in virtual time.
    expect(performance.now() - reconfiguredMs).toBeGreaterThan(toMs / 2);
  });

  it("loses nothing when the window changes under load", async () => {
    const { nodes } = await openNodes(3, BARE, { settings: () => LONG_TIMEOUTS });
    await waitFor(() => isRing(nodes));
    const windows = [
      { windowSizePackets: 300, maxMessagesPackets: 100 },
      { windowSizePackets: 5, maxMessagesPackets: 1 },
      { windowSizePackets: 50, maxMessagesPackets: 17 },
    ];
    const count = 400;
    for (const [round, window] of windows.entries()) {
      for (let i = 0; i < count; i++)
        for (const [n, node] of nodes.entries()) node.send(`${round}:${n}:${i}:${"w".repeat(1000)}`);
      const config = totemConfig(3, { ...LONG_TIMEOUTS, ...window });
      for (const { totem } of nodes) totem.reconfigure(config);
      const expected = 3 * count * (round + 1);
      await waitFor(() => nodes.every(({ messages }) => messages.length === expected));
    }
    expect(nodes[1]!.messages).toEqual(nodes[0]!.messages);
    expect(nodes[2]!.messages).toEqual(nodes[0]!.messages);
    expect(nodes[0]!.totem.counters.gather_entered).toBeLessThan(6);
  });

  it("forms a new ring on request, and loses nothing (spec totem 13.5)", async () => {
    const { nodes } = await openNodes(3, BARE, { settings: () => LONG_TIMEOUTS });
    await waitFor(() => isRing(nodes));
    const { sequence } = nodes[0]!.totem.ringId;
    for (let i = 0; i < 100; i++) for (const [n, node] of nodes.entries()) node.send(`${n}:${i}`);
    nodes[1]!.totem.forceGather();
    await waitFor(() => nodes[0]!.totem.ringId.sequence > sequence && isRing(nodes));
    await waitFor(() => nodes.every(({ messages }) => messages.length === 300));
    expect(nodes[1]!.messages).toEqual(nodes[0]!.messages);
    expect(nodes[2]!.messages).toEqual(nodes[0]!.messages);
    expect(nodes[1]!.totem.counters.operational_token_lost).toBe(1);
  });

  it("resets its counters", async () => {
    const { nodes } = await openNodes(1, BARE);
    await waitFor(() => isRing(nodes));
    const { totem } = nodes[0]!;
    expect(totem.counters.operational_entered).toBe(1);
    totem.clearCounters();
    expect(totem.counters.operational_entered).toBe(0);
  });
});

import { appendFileSync } from "node:fs";
import { type Cluster, connect, type MembershipEvent } from "@corosync/client";
import { afterEach, describe, expect, it } from "vitest";
import { DaemonProcess, READY, type Sandbox, twoNodes } from "./daemon-process.ts";

let nodes: readonly Sandbox[] = [];
const daemons: DaemonProcess[] = [];
const clusters: Cluster[] = [];
afterEach(async () => {
  for (const daemon of daemons.splice(0)) {
    await daemon.kill("SIGKILL");
  }
  for (const cluster of clusters.splice(0)) await cluster.close();
  for (const node of nodes) node.remove();
});

const IN_RING_OF_TWO = /Sync members\[2\]: 1 2\n(?:.*\n)*.*Completed service synchronization/;

async function start(node: Sandbox, ready: string | RegExp): Promise<DaemonProcess> {
  const daemon = new DaemonProcess(["-f", ...node.args]);
  daemons.push(daemon);
  await daemon.logged(ready);
  return daemon;
}

async function clientOf(node: Sandbox): Promise<Cluster> {
  const cluster = await connect({ socketDirectory: node.path });
  clusters.push(cluster);
  return cluster;
}

/** The next events, up to the last one of a change. */
async function nextChange(membership: AsyncIterable<MembershipEvent>): Promise<MembershipEvent[]> {
  const events: MembershipEvent[] = [];
  for await (const event of membership) {
    events.push(event);
    if (event.type === "votequorum" && event.event.type === "quorum") break;
  }
  return events;
}

/** The events that `docs/programmers/membership-order.md` promises for every change, starting with the configuration. */
function changeTo(members: readonly number[], quorate: boolean): object[] {
  return [
    { type: "cpg", event: { type: "configuration", members } },
    { type: "quorum", event: { type: "members", members } },
    { type: "votequorum", event: { type: "members", members } },
    { type: "quorum", event: { type: "quorum", quorate, view: members } },
    { type: "votequorum", event: { type: "quorum", quorate } },
  ];
}

describe("a client that reads its membership", () => {
  it("is notified in a fixed order when a node is killed and when it rejoins", async () => {
    nodes = twoNodes(() => "transport: udpu\ntoken: 1000", "to_stderr: yes");
    for (const { configPath } of nodes)
      appendFileSync(configPath, "quorum {\nprovider: corosync_votequorum\n}\n");
    const [node, peer] = nodes as [Sandbox, Sandbox];
    const [watcher, victim] = await Promise.all([start(node, IN_RING_OF_TWO), start(peer, IN_RING_OF_TWO)]);
    await (await clientOf(peer)).cpg.join("g");
    const cluster = await clientOf(node);
    const group = await cluster.cpg.join("g");
    await using membership = await cluster.membership({ groups: [group] });
    const joined = { type: "cpg", event: { type: "membership", joined: [{ nodeId: 1, reason: "join" }] } };
    expect(await nextChange(membership)).toMatchObject([joined, ...changeTo([1, 2], true)]);

    victim.signal("SIGKILL");
    const left = { type: "cpg", event: { type: "membership", left: [{ nodeId: 2, reason: "nodeDown" }] } };
    expect(await nextChange(membership)).toMatchObject([left, ...changeTo([1], false)]);

    // Pause the watcher until the peer has a group member again, so that the member arrives with its node.
    watcher.signal("SIGSTOP");
    await start(peer, READY);
    await (await clientOf(peer)).cpg.join("g");
    watcher.signal("SIGCONT");
    const back = { type: "cpg", event: { type: "membership", joined: [{ nodeId: 2, reason: "nodeUp" }] } };
    // A paused node does not know what it missed, and may first form another ring of its own.
    let change = await nextChange(membership);
    if (change.length === 5) {
      expect(change).toMatchObject(changeTo([1], false));
      change = await nextChange(membership);
    }
    // The ring of its own can also end before its votes are counted.
    const unfinished = change.slice(0, -6);
    expect(unfinished).toMatchObject(changeTo([1], false).slice(0, unfinished.length));
    expect(change.slice(-6)).toMatchObject([back, ...changeTo([1, 2], true)]);
  });
});

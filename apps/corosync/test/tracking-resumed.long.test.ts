import { appendFileSync } from "node:fs";
import { type Cluster, connect } from "@corosync/client";
import { afterEach, describe, expect, it } from "vitest";
import { DaemonProcess, READY, type Sandbox, twoNodes } from "./daemon-process.ts";

let nodes: readonly Sandbox[] = [];
const daemons: DaemonProcess[] = [];
const clusters: Cluster[] = [];
afterEach(async () => {
  for (const cluster of clusters.splice(0)) await cluster.close();
  for (const daemon of daemons.splice(0)) {
    await daemon.kill("SIGKILL");
  }
  for (const node of nodes) node.remove();
});

async function start(node: Sandbox): Promise<DaemonProcess> {
  const daemon = new DaemonProcess(["-f", ...node.args]);
  daemons.push(daemon);
  await daemon.logged(READY);
  return daemon;
}

async function clientOf(node: Sandbox): Promise<Cluster> {
  const cluster = await connect({ socketDirectory: node.path, reconnect: { initialMs: 20 } });
  clusters.push(cluster);
  return cluster;
}

/** Returns the next events, up to and including the first wanted one. */
async function until<E>(events: AsyncIterable<E>, wanted: (event: E) => boolean): Promise<E[]> {
  const seen: E[] = [];
  for await (const event of events) {
    seen.push(event);
    if (wanted(event)) break;
  }
  return seen;
}

describe("what a client tracks at a daemon that is killed and started again", () => {
  it("keeps receiving events: keys, quorum, votes and shutdowns", async () => {
    nodes = twoNodes(() => "transport: udpu\ntoken: 1000", "to_stderr: yes");
    for (const { configPath } of nodes)
      appendFileSync(configPath, "quorum {\nprovider: corosync_votequorum\n}\n");
    const [node, peer] = nodes as [Sandbox, Sandbox];
    const first = await start(node);
    const cluster = await clientOf(node);
    const keys = await cluster.cmap.track("example.", { prefix: true });
    const quorum = await cluster.quorum.track();
    const votes = await cluster.votequorum.track();
    const shutdowns = await cluster.cfg.trackShutdown();

    await first.kill("SIGKILL");
    await start(node);
    for (const tracking of [keys, quorum, votes, shutdowns])
      await until<{ type: string }>(tracking, ({ type }) => type === "reconnected");

    const other = await clientOf(node);
    await other.cmap.set("example.after", "u32", 7);
    expect(await until(keys, () => true)).toMatchObject([
      { type: "add", key: "example.after", value: { value: 7 } },
    ]);

    // One node of two is not quorate, so a quorate event must come from the ring with the peer.
    await start(peer);
    const decisions = await until(quorum, (event) => event.type === "quorum" && event.quorate);
    expect(decisions.at(-1)).toMatchObject({ view: [1, 2] });
    const states = await until(votes, (event) => event.type === "quorum" && event.quorate);
    expect(states.at(-1)).toMatchObject({
      nodes: expect.arrayContaining([{ nodeId: 2, state: "member" }]),
    });

    const refused = expect(other.cfg.tryShutdown()).rejects.toMatchObject({ code: "CS_ERR_BUSY" });
    for await (const event of shutdowns) {
      if (event.type !== "shutdownTest") continue;
      await event.reply(false);
      break;
    }
    await refused;
  });
});

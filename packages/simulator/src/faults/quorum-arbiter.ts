import { soleConnection } from "@corosync/engine";
import { CsError } from "@corosync/ipc";
import { QuorumDevice } from "@corosync/votequorum/internal";
import type { Cluster } from "../cluster.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";

/** The latest ring of a node, as its device has reported it. */
interface Report {
  readonly members: readonly number[];
  poll(hasVote: boolean): void;
  /** Null until the arbiter has decided. Meanwhile the node's synchronization waits. */
  hasVote: boolean | null;
  /** The earliest time at which the device has an answer. */
  readonly answerMs: number;
}

/**
 * A model of corosync-qnetd with `ffsplit`, and of a corosync-qdevice on each node. Every running node reaches it.
 * It waits until the reports agree, and votes for the largest ring, then for the one that has the vote, then for the one
 * with the lowest id.
 */
export class QuorumArbiter {
  readonly #started = new WeakSet<SimulatedNode>();
  readonly #reports = new WeakMap<SimulatedNode, Report>();
  #winners: readonly number[] = [];

  /** @param delayMs the least time from a node's report to the answer */
  constructor(
    readonly cluster: Cluster,
    readonly delayMs: number,
  ) {}

  /** Starts the devices of new nodes, and repeats the polls. Call it more often than the devices' timeout. */
  tick(): void {
    for (const node of this.cluster.nodes) {
      if (!node.alive || node.paused || node.executive.synchronizing || this.#started.has(node)) continue;
      this.#started.add(node);
      this.#runDevice(node).catch((error) => this.cluster.context.scheduler.fail(error));
    }
    this.#decide();
  }

  async #runDevice(node: SimulatedNode): Promise<void> {
    const device = await QuorumDevice.register(soleConnection(await node.open("votequorum")), "arbiter");
    for await (const event of device.events) {
      if (event.type !== "members") continue;
      const poll = (hasVote: boolean) =>
        device.poll(hasVote, event.ringId).catch((error) => {
          const hasRingEnded = error instanceof CsError && error.code === "CS_ERR_MESSAGE_ERROR";
          if (!hasRingEnded) this.cluster.context.scheduler.fail(error);
        });
      const { queue } = this.cluster.context.scheduler;
      const answerMs = queue.nowMs + this.delayMs;
      this.#reports.set(node, { members: event.members, poll, hasVote: null, answerMs });
      this.#decide();
      if (this.delayMs > 0) queue.schedule(answerMs, { run: () => this.#decide() });
    }
  }

  #decide(): void {
    const reports = new Map<number, Report>();
    for (const node of this.cluster.nodes)
      if (node.alive && !node.paused && this.#reports.has(node))
        reports.set(node.nodeId, this.#reports.get(node)!);
    const rings = [...reports.values()].map(({ members }) => members);
    if (
      rings.every((ring) => ring.every((id) => (reports.get(id)?.members ?? ring).join() === ring.join()))
    ) {
      const hadVote = (ring: readonly number[]) => Number(ring.some((id) => this.#winners.includes(id)));
      this.#winners =
        rings.sort((a, b) => b.length - a.length || hadVote(b) - hadVote(a) || a[0]! - b[0]!)[0] ?? [];
      for (const [id, report] of reports) report.hasVote = this.#winners.includes(id);
    }
    const { nowMs } = this.cluster.context.scheduler;
    for (const { poll, hasVote, answerMs } of reports.values())
      if (hasVote !== null && nowMs >= answerMs) poll(hasVote);
  }
}

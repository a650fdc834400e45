import type { Cluster } from "../cluster.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";
import { describeFault, type Fault } from "./fault.ts";

type NodeFault = Extract<Fault, { node: number }>;

/** Applies a fault schedule to a cluster. */
export class FaultInjector {
  /** The faults that had no effect, because their node was down. */
  readonly skipped: Fault[] = [];
  #ended = false;

  constructor(readonly cluster: Cluster) {}

  start(faults: readonly Fault[]): void {
    const { queue } = this.cluster.context.scheduler;
    for (const fault of faults) queue.schedule(fault.atMs, { run: () => this.#apply(fault) });
  }

  /** Stops injecting faults. Faults that are still active are not undone. */
  end(): void {
    this.#ended = true;
  }

  #apply(fault: Fault): void {
    if (this.#ended) return;
    const { network, counts } = this.cluster.context;
    this.cluster.event(0, "fault", 0, () => describeFault(fault));
    counts.faults[fault.kind] = (counts.faults[fault.kind] ?? 0) + 1;
    switch (fault.kind) {
      case "partition":
        this.#later(fault.forMs, network.separation.split(fault.sides));
        break;
      case "cut":
        this.#later(fault.forMs, network.separation.cut(fault.from, fault.to, fault));
        break;
      case "reject":
        this.#later(fault.forMs, network.reject(fault));
        break;
      case "network":
        this.#changeNetwork(fault);
        break;
      case "link": {
        const { kind: _kind, atMs: _at, forMs, link, nodes, ...conditions } = fault;
        this.#later(forMs, network.degradeLink(link, nodes, conditions));
        break;
      }
      case "blackout":
        for (const [i, node] of this.cluster.nodes.entries()) {
          if (!node.alive) continue;
          node.crash();
          this.#later((fault.forMs * (i + 1)) / this.cluster.ids.length, () => this.cluster.restart(node));
        }
        break;
      default:
        this.#applyToNode(fault, this.cluster.node(fault.node));
    }
  }

  /** Changes the network for a while. If a later change replaces this one, this one's end has no effect. */
  #changeNetwork({ kind: _kind, atMs: _at, forMs, ...changed }: Extract<Fault, { kind: "network" }>): void {
    const { network, profile } = this.cluster.context;
    const conditions = { ...profile, ...changed };
    network.conditions = conditions;
    this.#later(forMs, () => {
      if (network.conditions === conditions) network.conditions = profile;
    });
  }

  #applyToNode(fault: NodeFault, node: SimulatedNode): void {
    if (!node.alive) {
      this.skipped.push(fault);
      return;
    }
    switch (fault.kind) {
      case "pause":
        node.pause(fault.forMs);
        break;
      case "slow":
        node.packetMs = fault.packetMs;
        this.#later(fault.forMs, () => {
          node.packetMs = this.cluster.context.profile.packetMs;
        });
        break;
      case "disk":
        node.slowDisk(fault.writeMs, fault.forMs);
        break;
      case "clock": {
        const { rate } = node.parts.clock;
        node.clockRate = fault.rate;
        this.#later(fault.forMs, () => {
          node.clockRate = rate;
        });
        break;
      }
      case "full":
        node.parts.sends.fill(fault.forMs, fault.refuses);
        break;
      default:
        // A paused node cannot send a leave message.
        if (fault.kind === "leave" && !node.paused) node.leave();
        else node.crash();
        if (fault.kind === "kill") this.cluster.context.network.closePort(node.nodeId);
        if (fault.kind === "crash" && fault.forgets) this.cluster.forgetRing(node.nodeId);
        this.#later(fault.forMs, () => this.cluster.restart(node));
    }
  }

  #later(ms: number, work: () => void): void {
    this.cluster.context.scheduler.queue.after(ms, () => {
      if (!this.#ended) work();
    });
  }
}

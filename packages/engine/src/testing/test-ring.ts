import type { RingMessage, TestNode } from "./test-node.ts";
import { TotalOrder } from "./total-order.ts";

/** A service that needs more rotations than this to send its state counts as stuck. */
const MAX_ROTATIONS = 10_000;

/**
 * Describes a pause in `TestRing.change`: the nodes have exchanged the state of `service`, but have not activated that
 * state yet.
 */
export interface Exchanged {
  readonly service: string;
  /**
   * The ids of the nodes whose `sync.process` returned false. After the pause, `process` is called again until it
   * returns true.
   */
  readonly waiting: readonly number[];
}

/**
 * Groups test nodes into rings, and runs their synchronization under a test's control. A multicast reaches all members
 * of a ring at once.
 */
export class TestRing<Node extends TestNode> extends TotalOrder<RingMessage, Node> {
  /**
   * Forms a new ring from the nodes with these ids, whatever rings they were in, and runs the synchronization to its
   * end.
   */
  form(...members: readonly number[]): void {
    for (const _pause of this.change(...members)) {
      // Go on at once.
    }
  }

  /**
   * Forms a new ring as `form` does, but yields once for each service, after the nodes have exchanged the service's
   * state and before they activate it.
   */
  *change(...members: readonly number[]): Generator<Exchanged, void, undefined> {
    const ring = this.install(members);
    const nodes = members.map((nodeId) => this.node(nodeId));
    for (const { engines, transitional } of nodes) {
      for (const { sync } of engines) sync?.init({ transitional, members: ring.members, ringId: ring.id });
    }
    const services = [...nodes[0]!.engines].sort((a, b) => a.id - b.id);
    for (const { id, name: service } of services) {
      const states = nodes.map(({ nodeId, engines }) => {
        const engine = engines.find((candidate) => candidate.id === id);
        if (engine === undefined) throw new Error(`node ${nodeId} does not have ${service}`);
        const { sync } = engine;
        return { nodeId, sync, ready: sync?.process() ?? true };
      });
      this.settle();
      let waiting = states.filter(({ ready }) => !ready);
      yield { service, waiting: waiting.map(({ nodeId }) => nodeId) };
      for (let rotations = 0; waiting.length > 0; rotations++) {
        if (rotations === MAX_ROTATIONS)
          throw new Error(`${service} on node ${waiting[0]!.nodeId} did not finish synchronizing`);
        for (const state of waiting) state.ready = state.sync?.process() ?? true;
        waiting = waiting.filter(({ ready }) => !ready);
        this.settle();
      }
      for (const { sync } of states) sync?.activate();
      this.settle();
    }
    for (const node of nodes) {
      node.setSynchronizing(false);
      for (const engine of node.engines) engine.synchronized?.();
    }
    this.settle();
  }

  /** Delivers all multicasts, including those that the deliveries cause. */
  settle(): void {
    for (let busy = true; busy;) {
      busy = false;
      for (const sender of this.nodes.values()) {
        sender.token();
        for (const message of sender.sent.splice(0)) {
          busy = true;
          sender.ring?.log.push({ sender: sender.nodeId, message });
          for (const node of this.nodes.values()) this.catchUp(node);
        }
      }
    }
  }
}

import type { ServiceEngine } from "@corosync/engine";
import type { RolloutPlatform } from "@corosync/executive/internal";
import type { Cluster } from "../cluster.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";

/** A test of services in a simulated cluster. It supplies any extra engines, drives them and checks the results. */
export interface Workload {
  /** The engines for an incarnation of a node, in the order in which they are started. */
  engines(nodeId: number): readonly ServiceEngine[];
  /** The store of corosync.conf for an incarnation. With it, a node on encrypted links runs the rollout service. */
  rollout?(node: SimulatedNode): RolloutPlatform;
  /** Called when the nodes have been started. */
  start(cluster: Cluster): void;
  /** Stops starting new operations. Those under way still finish. */
  end(): void;
  /** Waits for the recovery of the workload's services, once all nodes are in one ring. The ring must be idle afterwards. */
  recover?(cluster: Cluster): Promise<void>;
  /** Runs the final checks, once the faults have ended and all nodes are in one ring. @throws Violation */
  settled(cluster: Cluster): Promise<void>;
}

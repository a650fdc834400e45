import type { ConfigurationChange } from "@corosync/totem/internal";
import type { QuorumSettings } from "../node/quorum-settings.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";
import type { EventFacts } from "../runtime/trace.ts";
import { GroupChecker } from "./group-checker.ts";
import { ReloadChecker } from "./reload-checker.ts";
import { ClusterRingChecks, type RingChecks } from "./ring-checks.ts";
import type { TokenLimits } from "./token-checker.ts";
import { Violation } from "./violation.ts";
import { VoteChecker } from "./vote-checker.ts";

/** Records an event of a node. */
type Event = (nodeId: number, kind: string, value: number, text: () => string, facts?: EventFacts) => void;

/** Holds all checkers of a run and connects them to the nodes. */
export class ClusterChecks {
  readonly groups = new GroupChecker();
  readonly rings: ClusterRingChecks;
  /** Checks quorum against the nodes' current configuration. */
  votes: VoteChecker;
  readonly reloads = new ReloadChecker();
  deliveries = 0;
  /** Regular configurations that nodes installed. */
  configurations = 0;

  constructor(limits: TokenLimits, nodeIds: readonly number[], quorum: QuorumSettings) {
    this.rings = new ClusterRingChecks(limits, nodeIds.length);
    this.votes = new VoteChecker(quorum, nodeIds);
  }

  /** Creates the checks for a new incarnation of a node. */
  begin(nodeId: number, storedSequence: number, event: Event): RingChecks {
    const checks = this.rings.begin(nodeId, storedSequence);
    checks.onDelivery = () => this.deliveries++;
    checks.onChange = ({ kind, ringId, members }: ConfigurationChange) => {
      if (kind === "regular") this.configurations++;
      const text = () => `ring ${ringId.sequence}: ${members.join(" ")}`;
      event(nodeId, kind, ringId.sequence, text, kind === "regular" ? { type: "ring", members } : undefined);
    };
    return checks;
  }

  /** Runs the final checks, once all nodes are in one ring and no message is under way. */
  checkQuiescent(nodes: readonly SimulatedNode[]): void {
    for (const node of nodes) {
      node.ringLog.checks.checkQuiescent();
      node.checkLinks();
    }
    this.#checkEngines(nodes);
    const clients = nodes
      .flatMap((node) => node.clients)
      .filter(({ gone, group }) => !gone && group !== null);
    for (const { log, groupName } of clients) {
      if (log.ownDelivered !== log.ownSent)
        throw new Violation("M7", `${log.name} sent ${log.ownSent} messages and got ${log.ownDelivered}`);
      const peers = clients.filter((other) => other.groupName === groupName).map((other) => other.log.name);
      if ([...peers].sort().join() !== [...log.members].sort().join())
        throw new Violation("CPG", `${log.name} sees ${log.members} in ${groupName}, there are ${peers}`);
    }
  }

  /** Checks that the CPG engines hold the living processes and no stale entries. */
  #checkEngines(nodes: readonly SimulatedNode[]): void {
    const living = nodes
      .flatMap((node) => [...node.clients, ...node.workloadProcesses])
      .filter(({ gone }) => !gone);
    for (const { nodeId, daemon, clients, workloadProcesses } of nodes) {
      const { sizes } = daemon.cpg;
      const expected = {
        connections: [...clients, ...workloadProcesses].filter(({ gone }) => !gone).length,
        processes: living.length,
        groups: new Set(living.map(({ groupName }) => groupName)).size,
        joinlist: 0,
        departures: 0,
      };
      for (const [name, count] of Object.entries(expected))
        if (sizes[name as keyof typeof expected] !== count)
          throw new Violation(
            "memory",
            `node ${nodeId}: CPG holds ${sizes[name as keyof typeof expected]} ${name}, should be ${count}`,
          );
    }
  }
}

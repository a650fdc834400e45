import type { Announced, RoundFacts } from "../plan/round-facts.ts";
import { NO_QUORUM } from "../plan/round-facts.ts";
import type { Round, ServiceParts } from "../protocol/round.ts";
import type { StateExchange } from "../rounds/state-exchange.ts";
import type { Serving } from "../serving/serving.ts";
import type { Availability } from "../status/service-status.ts";

/** The phase that a service is in on this node. docs/protocol/defined-services.md has a diagram of the transitions. */
export type Phase =
  /** The old ring has ended, and the next ring has not finished its synchronization. */
  | { readonly name: "betweenRings" }
  | { readonly name: "announcing"; readonly round: Round; readonly heard: Map<number, Announced> }
  | {
      readonly name: "waiting";
      readonly round: Round;
      readonly facts: RoundFacts;
      readonly reason: string;
      readonly isInactive: boolean;
      readonly absent: readonly number[];
    }
  | { readonly name: "exchanging"; readonly round: Round; readonly exchange: StateExchange }
  /** The node has the round's state. It may still be sending that state to another member. */
  | {
      readonly name: "serving";
      readonly round: Round;
      readonly facts: RoundFacts;
      readonly exchange: StateExchange;
      readonly serving: Serving;
    }
  /**
   * The node has withdrawn from the service's rounds after a failure. It keeps its copy, and tries to rejoin after a
   * delay or in the next ring, but not before its disk works.
   */
  | { readonly name: "withdrawn"; readonly reason: string; readonly waitsForDisk: boolean }
  /** The node has no state machine, or is loading its files into a new state machine. */
  | { readonly name: "restarting"; readonly reason: string }
  /**
   * The node takes no part in rounds until the ring delivers its `rejoin` message. The node sends that message as soon
   * as it is ready.
   */
  | { readonly name: "rejoining" }
  /** The node is shutting down and has left the rounds. Its copy no longer changes. */
  | { readonly name: "left" };

/** Returns true if a node in this phase takes no part in a new ring. */
export function isAbsent(phase: Phase): boolean {
  return (
    phase.name === "restarting" || phase.name === "left" || (phase.name === "withdrawn" && phase.waitsForDisk)
  );
}

/** Returns whether a node in this phase accepts calls, and if it does not, why. */
export function availabilityIn(phase: Phase, { outline, host, replica }: ServiceParts): Availability {
  // A node whose ring is stalled, or that cannot form a ring, loses quorum without changing its phase.
  const lacksQuorum = outline.requireQuorum && !host.quorum.quorate;
  if (phase.name === "serving" && phase.serving.isEstablished && !lacksQuorum) return { state: "serving" };
  switch (phase.name) {
    case "waiting":
      return { state: phase.isInactive ? "inactive" : "waiting", reason: phase.reason };
    case "withdrawn":
      return { state: "stopped", reason: phase.reason };
    case "restarting":
      return { state: "joining", reason: phase.reason };
    default: {
      // Receiving a new initial state does not count. It may replace a state on which no command has run, but that
      // state was not outdated.
      const receivesState =
        "exchange" in phase && !phase.exchange.holdsFirstPart && phase.exchange.plan.parts[0].copy !== null;
      if (replica.copy === null || receivesState || phase.name === "rejoining")
        return { state: "joining", reason: "This node does not have the service's state yet." };
      if (lacksQuorum) return { state: "waiting", reason: NO_QUORUM };
      if (replica.isFromDisk)
        return {
          state: "joining",
          reason: "This node has not yet compared its files with those of the other nodes.",
        };
      return {
        state: "synchronizing",
        reason: "The membership has changed, and the nodes are agreeing on the service's state.",
      };
    }
  }
}

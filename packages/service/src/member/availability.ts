import type { ServiceHost } from "@corosync/engine";
import type { LocalReplica } from "../journal/local-replica.ts";
import { NO_QUORUM } from "../plan/round-facts.ts";
import { type Departure, SHUTTING_DOWN } from "../rounds/departure.ts";
import type { Participation } from "../rounds/participation.ts";
import type { RingChannel } from "../rounds/ring-channel.ts";
import type { QuorumStatusRules, Rounds } from "../rounds/rounds.ts";
import type { Availability } from "../status/service-status.ts";

interface AvailabilityParts {
  readonly rules: Pick<QuorumStatusRules, "mayServe">;
  readonly host: Pick<ServiceHost, "quorum">;
  readonly departure: Pick<Departure, "hasBegun">;
  readonly participation: Pick<Participation, "state">;
  readonly rounds: Pick<Rounds, "current">;
  readonly channel: Pick<RingChannel, "view">;
  readonly replica: Pick<LocalReplica, "copy" | "isFromDisk">;
}

/** Returns whether this node accepts calls, and if it does not, why. */
export function availabilityOf(parts: AvailabilityParts): Availability {
  const { rules, host, departure, participation, rounds, channel, replica } = parts;
  const { state } = participation;
  if (departure.hasBegun) return { state: "synchronizing", reason: SHUTTING_DOWN };
  if (state.name === "withdrawn") return { state: "stopped", reason: state.reason };
  if (state.name === "restarting" || state.name === "suspended")
    return { state: "joining", reason: state.reason };

  const round = rounds.current?.state;
  // A node whose ring is stalled, or that cannot form a ring, loses quorum without changing its state.
  const mayServe = rules.mayServe(host.quorum);
  if (round?.name === "serving" && round.serving.isEstablished && mayServe) return { state: "serving" };
  if (round?.name === "waiting")
    return { state: round.isInactive ? "inactive" : "waiting", reason: round.reason };

  const missesRounds =
    round === undefined && (state.name === "rejoining" || channel.view.stage === "running");
  const receivesState = round !== undefined && "exchange" in round && round.exchange.isCatchingUp;
  if (replica.copy === null || receivesState || missesRounds)
    return { state: "joining", reason: "This node does not have the service's state yet." };
  if (!mayServe) return { state: "waiting", reason: NO_QUORUM };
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

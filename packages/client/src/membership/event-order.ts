import type { CpgEvent, CpgGroup } from "@corosync/cpg";
import type { Disconnected, Reconnected, SubscriptionEvent } from "@corosync/engine";
import type { QuorumEvent } from "@corosync/quorum/internal";
import type { VotequorumEvent } from "@corosync/votequorum/internal";

/** The event type `E` without the connection events `disconnected` and `reconnected`. */
export type ServiceEvent<E> = Exclude<E, Disconnected | Reconnected>;

/**
 * An event of the merged stream that `Cluster.membership` returns. `type` names the service that reported the event, or
 * is `disconnected` or `reconnected`.
 */
export type MembershipEvent =
  | { readonly type: "cpg"; readonly group: CpgGroup; readonly event: ServiceEvent<CpgEvent> }
  | { readonly type: "quorum"; readonly event: QuorumEvent }
  | { readonly type: "votequorum"; readonly event: VotequorumEvent }
  | Disconnected
  | Reconnected;

/**
 * The steps of a change of membership, in the order in which the engine takes them (services synchronize by
 * their ids) and in which a program sees them.
 */
export const STEP = {
  /** CPG: processes that came and went with their nodes. */
  processes: 0,
  /** CPG: the ring's configuration. */
  configuration: 1,
  /** Quorum: the members, and the nodes that joined and left. */
  members: 2,
  /** Votequorum: the members. */
  voters: 3,
  /** Quorum: whether this node is quorate. */
  decision: 4,
  /** Votequorum: the same, and the state of every node. */
  votes: 5,
  /** Everything that is not part of a change: messages and other events in the ring. */
  after: 6,
} as const;

/** Where an event belongs: the ring's sequence number, which only grows, and the step. */
export interface Position {
  readonly ring: number;
  readonly step: number;
}

/** An event with its position. The position is null for `disconnected` and `reconnected`. */
export interface PositionedEvent {
  readonly position: Position | null;
  readonly event: MembershipEvent;
}

/** Negative when `a` comes first. */
export function comparePositions(a: Position, b: Position): number {
  return a.ring - b.ring || a.step - b.step;
}

/** A sequence number below that of every ring, for events that come before the first. */
const BEFORE_ALL_RINGS = 0;

/** The maximum number of a group's events that may wait for their configuration. */
const MAX_HELD = 1024;

/**
 * Assigns positions to a group's events. Each configuration identifies the ring. Processes that leave or join with
 * their nodes are reported just before it and belong to it; if it never arrives, they go at the end of the previous
 * ring.
 * @throws Error when the group reports no configuration
 */
export async function* positionGroupEvents(
  group: CpgGroup,
  events: AsyncIterable<CpgEvent>,
): AsyncGenerator<PositionedEvent, void, undefined> {
  let ring: number | null = null;
  let held: ServiceEvent<CpgEvent>[] = [];
  const at = (position: Position, event: ServiceEvent<CpgEvent>): PositionedEvent => ({
    position,
    event: { type: "cpg", group, event },
  });
  const release = (position: Position): PositionedEvent[] => {
    const released = held.map((event) => at(position, event));
    held = [];
    return released;
  };
  const releaseAtEnd = () => release({ ring: ring ?? BEFORE_ALL_RINGS, step: STEP.after });
  try {
    for await (const event of events) {
      if (event.type === "disconnected" || event.type === "reconnected") {
        yield* releaseAtEnd();
        ring = null;
        yield { position: null, event };
      } else if (event.type === "configuration") {
        ring = event.ringId.sequence;
        yield* release({ ring, step: STEP.processes });
        yield at({ ring, step: STEP.configuration }, event);
      } else if (ring === null || held.length > 0 || isNodeChange(event)) {
        held.push(event);
        if (held.length > MAX_HELD) {
          // These events are dropped, because the `catch` below would pass them on at a position that may be wrong.
          held = [];
          throw new Error(
            "cannot order the events of a group without its configuration: join it with initialConfiguration, and do not iterate over it before calling membership()",
          );
        }
      } else yield at({ ring, step: STEP.after }, event);
    }
  } catch (error) {
    yield* releaseAtEnd();
    throw error;
  }
  yield* releaseAtEnd();
}

function isNodeChange(event: CpgEvent): boolean {
  if (event.type !== "membership") return false;
  const { left, joined } = event;
  return left.some(({ reason }) => reason === "nodeDown") || joined.some(({ reason }) => reason === "nodeUp");
}

/**
 * Assigns positions to the events of the quorum service.
 * @param decides whether a decision follows each list of members
 */
export async function* positionQuorumEvents(
  events: AsyncIterable<SubscriptionEvent<QuorumEvent>>,
  decides: boolean,
): AsyncGenerator<PositionedEvent, void, undefined> {
  let ring = BEFORE_ALL_RINGS;
  let awaitsDecision = false;
  for await (const event of events) {
    if (event.type === "disconnected" || event.type === "reconnected") yield { position: null, event };
    else if (event.type === "members") {
      ring = event.ringId.sequence;
      awaitsDecision = decides;
      yield { position: { ring, step: STEP.members }, event: { type: "quorum", event } };
    } else {
      // When tracking starts within a change, the first event reports the decision of the previous ring.
      const ofThisRing = event.ringId.sequence === ring;
      let step: number = STEP.after;
      if (awaitsDecision) step = ofThisRing ? STEP.decision : STEP.members;
      if (ofThisRing) awaitsDecision = false;
      yield { position: { ring, step }, event: { type: "quorum", event } };
    }
  }
}

/** Assigns positions to votequorum's events. A decision names no ring, so it belongs to the last list of members. */
export async function* positionVoteEvents(
  events: AsyncIterable<SubscriptionEvent<VotequorumEvent>>,
): AsyncGenerator<PositionedEvent, void, undefined> {
  let ring = BEFORE_ALL_RINGS;
  let awaitsDecision = false;
  for await (const event of events) {
    if (event.type === "disconnected" || event.type === "reconnected") {
      yield { position: null, event };
      continue;
    }
    let step: number = awaitsDecision ? STEP.voters : STEP.after;
    if (event.type === "members") {
      ring = event.ringId.sequence;
      awaitsDecision = true;
      step = STEP.voters;
    } else if (event.type === "quorum" && awaitsDecision) {
      awaitsDecision = false;
      step = STEP.votes;
    }
    yield { position: { ring, step }, event: { type: "votequorum", event } };
  }
}

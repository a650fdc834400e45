import type { ByteSpan } from "@corosync/codec";
import { ask, encodeRequest, type RingId, responseHeader } from "@corosync/engine";
import type { ClientConnection } from "@corosync/ipc";
import { decodeExpectedVotesEvent, decodeNodeListEvent, decodeQuorumEvent } from "../protocol/events.ts";
import { EVENT_ID, NODE_STATE, REQUEST_ID, TRACK } from "../protocol/message-ids.ts";
import { trackStartRequest } from "../protocol/requests.ts";

/**
 * The state of a node in votequorum, such as `member` or `dead`. A node that shuts down with `allow_downscale` is
 * briefly `leaving`. The quorum device has the state `none`.
 */
export type VoterState = keyof typeof NODE_STATE;

/**
 * An event that reports whether this node is quorate, and the state of every node that this node knows. Node id 0
 * stands for this node's quorum device.
 */
export interface VoteQuorumChange {
  readonly type: "quorum";
  readonly quorate: boolean;
  readonly nodes: readonly { readonly nodeId: number; readonly state: VoterState }[];
}

/** An event that reports a new number of expected votes. */
export interface ExpectedVotesChange {
  readonly type: "expectedVotes";
  readonly expectedVotes: number;
}

/**
 * An event that reports the members of a new ring when the ring's synchronization begins. A quorum device must poll
 * with this `ringId`.
 */
export interface VoteMembersChange {
  readonly type: "members";
  readonly ringId: RingId;
  readonly members: readonly number[];
}

/** An event of the votequorum service. */
export type VotequorumEvent = VoteQuorumChange | ExpectedVotesChange | VoteMembersChange;

const STATE_NAMES = new Map<number, VoterState>(
  Object.entries(NODE_STATE).map(([name, number]) => [number, name as VoterState]),
);

/** The name of a state; `none` for an unknown number. */
export function stateName(state: number): VoterState {
  return STATE_NAMES.get(state) ?? "none";
}

/** Subscribes to the current state and to every change. */
export async function startTracking(connection: ClientConnection, signal: AbortSignal): Promise<void> {
  const fields = { context: new Uint8Array(8), flags: TRACK.changes };
  const request = encodeRequest(REQUEST_ID.trackStart, trackStartRequest, fields);
  await ask(connection, request, "votequorum trackstart", signal);
}

/** @throws CodecError when the event is malformed */
export function decodeEvent(event: ByteSpan): VotequorumEvent | null {
  const bytes = event.copy();
  const { id } = responseHeader.decode(bytes);
  if (id === EVENT_ID.quorum) {
    const { quorate, nodes } = decodeQuorumEvent(bytes);
    return {
      type: "quorum",
      quorate,
      nodes: nodes.map(({ nodeId, state }) => ({ nodeId, state: stateName(state) })),
    };
  }
  if (id === EVENT_ID.nodeList) {
    const { ringId, nodeIds: members } = decodeNodeListEvent(bytes);
    return { type: "members", ringId, members };
  }
  if (id !== EVENT_ID.expectedVotes) return null;
  return { type: "expectedVotes", expectedVotes: decodeExpectedVotesEvent(bytes).expectedVotes };
}

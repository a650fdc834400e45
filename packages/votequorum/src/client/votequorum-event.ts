import type { ByteSpan } from "@corosync/codec";
import type { ClientConnection } from "@corosync/ipc";
import { ask, encodeRequest, type RingId, responseHeader } from "@corosync/service";
import { decodeExpectedVotesEvent, decodeNodeListEvent, decodeQuorumEvent } from "../protocol/events.ts";
import { EVENT_ID, NODE_STATE, REQUEST_ID, TRACK } from "../protocol/message-ids.ts";
import { trackStartRequest } from "../protocol/requests.ts";

/** A node's state. The quorum device has `none`; a node that shuts down with allow_downscale is briefly `leaving`. */
export type VoterState = keyof typeof NODE_STATE;

/** Whether this node is quorate, and the state of every node it knows. Node id 0 is its quorum device. */
export interface VoteQuorumChange {
  readonly type: "quorum";
  readonly quorate: boolean;
  readonly nodes: readonly { readonly nodeId: number; readonly state: VoterState }[];
}

/** Expected votes have changed. */
export interface ExpectedVotesChange {
  readonly type: "expectedVotes";
  readonly expectedVotes: number;
}

/** The members of a ring whose synchronization has begun. A quorum device polls with this ring's id. */
export interface VoteMembersChange {
  readonly type: "members";
  readonly ringId: RingId;
  readonly members: readonly number[];
}

/** The events of votequorum. */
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

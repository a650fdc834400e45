import { array, type ByteSpan, CodecError, i32, list, type StructValue, struct, u32 } from "@corosync/codec";

// Messages of the group `ykd` (spec services-quorum-cmap-cfg 2.6). They have no header but their id.

/** The most members and sessions that fit into a state. A larger ring cannot be the primary component. */
export const MEMBERS_MAX = 32;

const ID = { state: 0, attempt: 1 } as const;

const sessionLayout = struct("ykd session", 136, {
  members: [0, array(u32, MEMBERS_MAX)],
  memberCount: [128, i32],
  sessionId: [132, i32],
});

const AMBIGUOUS_AT = 4496;

/** The gap between the last primary component and the ambiguous sessions is a list that no node fills in. */
const stateLayout = struct("ykd state", 8856, {
  id: [0, i32],
  lastPrimary: [4, sessionLayout],
  ambiguousCount: [8848, i32],
  sessionId: [8852, i32],
});

const attemptLayout = struct("ykd attempt", 4, { id: [0, i32] });

/** A primary component that was formed, or that was about to be. */
export interface Session {
  readonly members: readonly number[];
  readonly sessionId: number;
}

/** A node's knowledge of primary components. */
export interface State {
  readonly lastPrimary: Session;
  /** Sessions that may or may not have formed. Entries beyond the count are invalid, but C still sends them. */
  readonly ambiguous: readonly Session[];
  readonly ambiguousCount: number;
  readonly sessionId: number;
}

/** Says that a node is ready to form the primary component. */
export const ATTEMPT_MESSAGE: Uint8Array = attemptLayout.encode({ id: ID.attempt });

/** @throws CodecError when there are more members or sessions than fit */
export function encodeState(state: State): Uint8Array {
  const { ambiguous, ambiguousCount, sessionId } = state;
  const lastPrimary = sessionFields(state.lastPrimary);
  const bytes = stateLayout.encode({ id: ID.state, lastPrimary, ambiguousCount, sessionId });
  for (const [i, session] of ambiguous.entries())
    sessionLayout.encodeInto(sessionFields(session), bytes, AMBIGUOUS_AT + i * sessionLayout.size);
  return bytes;
}

/** Decodes a state, or returns null for an attempt. @throws CodecError if it is neither or a count is invalid */
export function decodeMessage(message: ByteSpan): State | null {
  const { length } = message;
  const id = length < attemptLayout.size ? null : message.i32(0);
  if (id === ID.attempt && length === attemptLayout.size) return null;
  if (id !== ID.state || length !== stateLayout.size)
    throw new CodecError("ykd message", "id", `${id} is not valid for a message of ${length} bytes`);
  const { lastPrimary, ambiguousCount, sessionId } = stateLayout.decodeSpan(message);
  checkCount("ambiguousCount", ambiguousCount);
  const ambiguous = list(sessionLayout, message.subarray(), AMBIGUOUS_AT, ambiguousCount);
  return {
    lastPrimary: sessionOf(lastPrimary),
    ambiguous: ambiguous.map(sessionOf),
    ambiguousCount,
    sessionId,
  };
}

type SessionFields = StructValue<typeof sessionLayout>;

function sessionFields({ members, sessionId }: Session): SessionFields {
  return { members: [...members], memberCount: members.length, sessionId };
}

function sessionOf({ members, memberCount, sessionId }: SessionFields): Session {
  checkCount("memberCount", memberCount);
  return { members: members.slice(0, memberCount), sessionId };
}

function checkCount(field: string, count: number): void {
  if (count < 0 || count > MEMBERS_MAX)
    throw new CodecError("ykd state", field, `must be between 0 and ${MEMBERS_MAX}, but is ${count}`);
}

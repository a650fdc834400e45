// Offsets and values from the specification, for tests that build or inspect packets byte by byte.
import { TotempgHeader } from "../src/group/totempg-packet.ts";

/** The names of the packet types, indexed by `PacketType`. */
export const PACKET_NAMES = ["orf_token", "mcast", "merge_detect", "join", "commit_token", "hold_cancel"];
export const FIRST_UNKNOWN_TYPE = PACKET_NAMES.length;

/** Spec totem 2.6. */
export const JoinLayout = { systemFromAt: 13, processorCountAt: 17, failedCountAt: 21, listsAt: 33 } as const;
/** Spec totem 2.7. */
export const CommitTokenLayout = { memberCountAt: 37, membersAt: 41 } as const;
export const MERGE_DETECT_BYTES = 29;
export const HOLD_CANCEL_BYTES = 25;

/** The node id in the header that marks a join as a leave message. */
export const LEAVE_NODE_ID = 0;
/** The aru of a ring's initial token (spec totem 8.2). */
export const INITIAL_ARU = 0xffffffff;
/** The aru_addr of a token whose aru no node has lowered. */
export const NO_ARU_ADDR = 0;
/** A new ring's sequence exceeds the highest known one by this much. */
export const RING_SEQUENCE_STEP = 4;

/** The size of a message's length in a totempg packet, and of a name's length in a group header. */
export const LENGTH_BYTES = 2;
/** The offset of the message in a totempg packet that carries only one (spec totem 14.1). */
export const SOLE_MESSAGE_AT = TotempgHeader.lengthsAt + LENGTH_BYTES;
/** The value of `fragmented` or `continuation` when the packet ends or begins at a message boundary. */
export const NO_FRAGMENT = 0;
/** The list of groups that precedes a message's payload (spec totem 14.2). */
export const GroupHeaderLayout = { countAt: 0, lengthsAt: 2 } as const;

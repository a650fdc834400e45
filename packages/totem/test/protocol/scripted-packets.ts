import type { RingId } from "../../src/index.ts";
import { type CommitEntry, encodeCommitToken } from "../../src/wire/commit-token.ts";
import { NODE_ID_AT } from "../../src/wire/header.ts";
import { encodeJoin } from "../../src/wire/join.ts";
import { Encapsulated, Mcast, writeMcastHeader } from "../../src/wire/mcast.ts";
import { OrfToken, RTR_ENTRY_BYTES, writeInitialOrfToken } from "../../src/wire/orf-token.ts";
import { NO_RING, RING_ID_BYTES, writeRingId } from "../../src/wire/ring-id-field.ts";
import { NO_ARU_ADDR, RING_SEQUENCE_STEP } from "../wire-layout.ts";

/** Packets as peers send them, for tests that play the peers of one ring. */

/** An arbitrary node id for the headers of tokens. */
const TOKEN_SENDER = 99;

export interface TokenFields {
  readonly seq?: number;
  readonly tokenSeq: number;
  readonly aru?: number;
  readonly aruAddr?: number;
  readonly ringId: RingId;
  readonly backlog?: number;
  readonly fcc?: number;
  readonly retransFlg?: number;
  /** Sequences asked for, of the token's ring unless an entry says otherwise. */
  readonly requests?: readonly (number | { readonly ringId: RingId; readonly seq: number })[];
}

export function orfToken(fields: TokenFields): Uint8Array {
  const { ringId, requests = [] } = fields;
  const bytes = new Uint8Array(OrfToken.rtrListAt + requests.length * RTR_ENTRY_BYTES);
  const view = new DataView(bytes.buffer);
  writeInitialOrfToken(view, 0, TOKEN_SENDER, ringId, false);
  view.setUint32(OrfToken.seqAt, fields.seq ?? 0, true);
  view.setUint32(OrfToken.tokenSeqAt, fields.tokenSeq, true);
  view.setUint32(OrfToken.aruAt, fields.aru ?? fields.seq ?? 0, true);
  view.setUint32(OrfToken.aruAddrAt, fields.aruAddr ?? NO_ARU_ADDR, true);
  view.setUint32(OrfToken.backlogAt, fields.backlog ?? 0, true);
  view.setUint32(OrfToken.fccAt, fields.fcc ?? 0, true);
  view.setInt32(OrfToken.retransFlgAt, fields.retransFlg ?? 0, true);
  view.setInt32(OrfToken.rtrEntriesAt, requests.length, true);
  requests.forEach((request, i) => {
    const at = OrfToken.rtrListAt + i * RTR_ENTRY_BYTES;
    const entry = typeof request === "number" ? { ringId, seq: request } : request;
    writeRingId(view, at, entry.ringId);
    view.setUint32(at + RING_ID_BYTES, entry.seq, true);
  });
  return bytes;
}

export function readToken(bytes: Uint8Array) {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const u32 = (at: number): number => view.getUint32(at, true);
  const requests: number[] = [];
  for (let i = 0; i < view.getInt32(OrfToken.rtrEntriesAt, true); i++) {
    requests.push(u32(OrfToken.rtrListAt + i * RTR_ENTRY_BYTES + RING_ID_BYTES));
  }
  return {
    sender: u32(NODE_ID_AT),
    seq: u32(OrfToken.seqAt),
    tokenSeq: u32(OrfToken.tokenSeqAt),
    aru: u32(OrfToken.aruAt),
    aruAddr: u32(OrfToken.aruAddrAt),
    backlog: u32(OrfToken.backlogAt),
    fcc: u32(OrfToken.fccAt),
    retransFlg: view.getInt32(OrfToken.retransFlgAt, true),
    requests,
  };
}

/** A mcast with a payload of text, or a recovered packet around another mcast. */
export function mcast(from: number, ringId: RingId, seq: number, payload: string | Uint8Array): Uint8Array {
  const recovered = typeof payload !== "string";
  const inner = recovered ? payload : Buffer.from(payload, "latin1");
  const bytes = new Uint8Array(Mcast.payloadAt + inner.length);
  const encapsulated = recovered ? Encapsulated.recovery : Encapsulated.normal;
  writeMcastHeader(new DataView(bytes.buffer), 0, encapsulated, from, seq, 0, ringId);
  bytes.set(inner, Mcast.payloadAt);
  return bytes;
}

export function mcastSeq(bytes: Uint8Array): number {
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(Mcast.seqAt, true);
}

export interface JoinFields {
  readonly from: number;
  readonly processors: readonly number[];
  readonly failed?: readonly number[];
  readonly ringSequence: number;
  readonly leave?: boolean;
  readonly unheard?: readonly number[];
  /** Whether the sender is a C node, whose joins end after the failed list. */
  readonly isFromC?: boolean;
}

export function join(fields: JoinFields): Uint8Array {
  const { from, processors, failed = [], ringSequence, leave = false, unheard = [] } = fields;
  return encodeJoin({
    systemFrom: from,
    leave,
    processors,
    failed,
    ringSequence,
    unlisted: fields.isFromC ? null : [],
    unheard,
  });
}

interface CommitTokenFields {
  readonly ringId: RingId;
  readonly members?: readonly number[];
  /** The number of members that have filled in their entries. */
  readonly memberIndex?: number;
  readonly tokenSeq?: number;
  /** Overrides fields of the entries that are filled in. */
  readonly entry?: ((nodeId: number) => Partial<CommitEntry>) | undefined;
}

export function commitToken({
  ringId,
  members = [1, 2, 3],
  memberIndex = members.length,
  tokenSeq = memberIndex,
  entry,
}: CommitTokenFields): Uint8Array {
  const entries = members.map((nodeId, i): CommitEntry => {
    const empty = { ringId: NO_RING, aru: 0, highDelivered: 0, received: false };
    if (i >= memberIndex) return empty;
    const own = { representative: nodeId, sequence: ringId.sequence - RING_SEQUENCE_STEP };
    return { ...empty, ringId: own, received: true, ...entry?.(nodeId) };
  });
  return encodeCommitToken({ tokenSeq, ringId, memberIndex, members, entries }, members[0]!);
}

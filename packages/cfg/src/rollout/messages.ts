import { CodecError } from "@corosync/codec";
import type { Formats } from "@corosync/engine";
import { escapeControls, overLimit } from "@corosync/support";
import { MAX_LINKS } from "@corosync/support/defaults";
import * as v from "valibot";
import { REASON_CODES, type RolloutReason } from "./reasons.ts";

// The messages of the rollout service. They are rare, so each is a header followed by JSON in UTF-8.

/** The formats of the ring messages and the requests. Release 0.3.0 stamps most of those of format 2 as format 1. */
export const ROLLOUT_FORMATS: Formats = { oldest: 2, newest: 2, alias: 1 };
/**
 * The largest corosync.conf that is distributed, in bytes. A file with 384 nodes and 8 links of IPv6 has about 200 kB
 * without comments.
 */
export const FILE_BYTES_MAX = 768 * 1024;
/** The limit for a proposal or an outcome. It leaves room for the other fields of a ring message or a state, within 1 MiB. */
const JSON_BYTES_MAX = 1000 * 1024;
/** The most warnings, keys or programs that a node names, and the length of each. Longer texts are cut. */
const NOTES_MAX = 20;
const NOTE_LENGTH_MAX = 400;
const NODES_MAX = 1024;
const HOLD_MAX_MS = 60_000;

export const REQUEST_ID = { state: 0, propose: 1 } as const;

/** Identifies the content of a corosync.conf, and determines which of two files is newer. */
export interface FileStamp {
  /**
   * The file's `totem.config_version` as a decimal string, because the number has 64 bits. "0" if the file sets no
   * version.
   */
  readonly version: string;
  /** The SHA-256 of the text, in hexadecimal. */
  readonly digest: string;
  /**
   * The sequence number of the ring that committed the file. The value is never lower than that of the preceding file,
   * because ring sequence numbers can go back when nodes lose their stored ring ids. It is 0 if the file was not
   * written by a rollout, for example if it was edited by hand.
   */
  readonly sequence: number;
}

/** The result of one node's check of a proposed corosync.conf. */
export interface FileCheck {
  /** Why the node cannot use the file, or null if it can. */
  readonly error: string | null;
  readonly warnings: readonly string[];
  /** The changed keys that take effect only at the node's next start. */
  readonly restartKeys: readonly string[];
  /** The `config_version` of the file, in decimal. */
  readonly version: string;
  /** The node ids in the file's nodelist, or null if the file removes this node from the cluster. */
  readonly nodeIds: readonly number[] | null;
  /** The digest of the corosync.conf on the node's disk. That file may have been changed since the node loaded it. */
  readonly diskDigest: string;
  /** The programs on this node that must be asked before it shuts down, such as Pacemaker. */
  readonly dependents: readonly string[];
  /**
   * For each other node, by node id, the numbers of the links to that node that are connected and not lossy. Present
   * only with the knet transport.
   */
  readonly connectedLinks?: Readonly<Record<string, readonly number[]>>;
  /**
   * The public key with which a new authkey must be encrypted for this node. Absent if the node cannot accept a new
   * authkey.
   */
  readonly publicKey?: string;
}

/**
 * A new authkey, encrypted separately for each node. The record maps each node's `publicKey` to the copy for that node.
 */
export type EncryptedKeys = Readonly<Record<string, string>>;

/** A node's vote on a proposed file. */
export interface NodeVote extends FileCheck {
  readonly nodeId: number;
  /** The stamp of the corosync.conf that the node is currently running with. */
  readonly running: FileStamp;
}

/** A request to change corosync.conf on all members. */
export interface Proposal {
  readonly text: string;
  /**
   * The stamp of the file that the change was planned for. `ring` is the sequence number of the ring at that time. Take
   * both values from `RolloutState`.
   */
  readonly base: FileStamp;
  readonly ring: number;
  /**
   * The digests of the files that the new file may replace, which are the `diskDigest` values that the dry run
   * returned. A dry run ignores this list.
   */
  readonly replaces: readonly string[];
  /** If true, the nodes only check the file and vote on it, and do not install it. */
  readonly isDryRun: boolean;
  /** How long the ring must stay intact with the new file loaded before the file is committed, in milliseconds. */
  readonly holdMs: number;
  /** Whether the nodes roll back if the ring is not quorate with the new file. */
  readonly needsQuorum: boolean;
  /**
   * A new authkey, which is staged, tried and installed together with the file. Nodes that are absent during the change
   * never receive the key. In a dry run the record is empty, and asks whether the nodes could accept a new key.
   */
  readonly keys?: EncryptedKeys;
}

const RESULTS = ["checked", "committed", "refused", "busy", "rolled-back", "unknown"] as const;

/** The outcome of a proposal to change corosync.conf on all members. */
export interface RolloutOutcome {
  /**
   * The result of the proposal:
   *
   * - `checked`: the proposal was a dry run, and all nodes voted for the file.
   * - `committed`: the file is now the cluster's configuration. Absent nodes receive the file when they return.
   * - `refused`, `busy`, `rolled-back`: no node has installed the file or will receive it. After `busy`, plan the
   *   change again.
   * - `unknown`: the ring broke during the last step. If any node has committed the file, the other nodes receive the
   *   file when they can reach that node.
   */
  readonly result: "checked" | "committed" | "refused" | "busy" | "rolled-back" | "unknown";
  /**
   * The reasons for `result`. If the result is `committed`, the list is empty unless a node failed to write or load the
   * file.
   */
  readonly reasons: readonly RolloutReason[];
  readonly votes: readonly NodeVote[];
}

/** The current state of a node and its ring, from which a client plans a change of corosync.conf. */
export interface RolloutState {
  /** The path of corosync.conf on this node. */
  readonly path: string;
  /** The text of the corosync.conf that this node is running with. `stamp` identifies this text. */
  readonly text: string;
  readonly stamp: FileStamp;
  /**
   * The sequence number of the current ring. The value is 0 during a membership change, and while the nodes are trying
   * out another file.
   */
  readonly ring: number;
  readonly members: readonly number[];
  /**
   * The ids of the members that run the rollout service. The file must be copied by hand to all other members, such as
   * nodes that run C Corosync.
   */
  readonly participants: readonly number[];
  /** The highest `config_version` among the members, in decimal. */
  readonly highestVersion: string;
}

/** What a member says of itself when a ring forms. */
export interface MemberStatus {
  readonly running: FileStamp;
  /** The id of the change that it takes part in, or null. */
  readonly change: string | null;
}

const list = <Item extends v.GenericSchema>(item: Item, most: number) =>
  v.pipe(v.array(item), v.maxLength(most), v.readonly());
const integer = (most: number) => v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(most));
const matching = (pattern: RegExp) => v.pipe(v.string(), v.regex(pattern));

const text = v.pipe(v.string(), v.maxLength(FILE_BYTES_MAX));
/** Notes go to logs and terminals. */
const note = v.pipe(text, v.transform(shortNote));
const notes = list(note, NOTES_MAX);
const id = matching(/^[\w.]{1,64}$/);
const version = matching(/^\d{1,20}$/);
const digest = matching(/^[0-9a-f]{64}$/);
const publicKey = matching(/^[\w-]{59}$/);
const sequence = integer(Number.MAX_SAFE_INTEGER);
const nodeId = integer(0xffff_ffff);
const nodeIds = list(nodeId, NODES_MAX);
const reason: v.GenericSchema<unknown, RolloutReason> = v.object({
  code: v.picklist(REASON_CODES),
  nodeIds: v.exactOptional(nodeIds),
  ms: v.exactOptional(sequence),
  error: v.exactOptional(note),
});
const check = v.object({
  error: v.nullable(note),
  warnings: notes,
  restartKeys: notes,
  version,
  nodeIds: v.nullable(nodeIds),
  diskDigest: digest,
  dependents: notes,
  connectedLinks: v.exactOptional(
    v.pipe(
      v.record(matching(/^\d{1,10}$/), list(integer(MAX_LINKS - 1), MAX_LINKS)),
      v.maxEntries(NODES_MAX),
    ),
  ),
  publicKey: v.exactOptional(publicKey),
});

/** An offer beside the ring is a stamp. */
export const STAMP = v.object({ version, digest, sequence });
export const DECLINE = v.object({ digest });

export const PROPOSAL = v.object({
  text,
  base: STAMP,
  ring: sequence,
  replaces: list(digest, NODES_MAX),
  isDryRun: v.boolean(),
  holdMs: integer(HOLD_MAX_MS),
  needsQuorum: v.boolean(),
  keys: v.exactOptional(v.pipe(v.record(publicKey, matching(/^[\w-]{1,6000}$/)), v.maxEntries(NODES_MAX))),
});

export const OUTCOME = v.object({
  result: v.picklist(RESULTS),
  reasons: list(reason, NODES_MAX + 1),
  votes: list(v.object({ ...check.entries, nodeId, running: STAMP }), NODES_MAX),
});

export const STATE = v.object({
  path: text,
  text,
  stamp: STAMP,
  ring: sequence,
  members: nodeIds,
  participants: nodeIds,
  highestVersion: version,
});

export const RING_MESSAGE = v.variant("type", [
  v.object({ type: v.literal("status"), running: STAMP, change: v.nullable(id) }),
  v.object({ type: v.literal("propose"), id, ...PROPOSAL.entries }),
  v.object({ type: v.literal("vote"), id, check, running: STAMP }),
  v.object({ type: v.picklist(["held", "confirm"]), id }),
  v.object({ type: v.literal("installed"), id, error: v.nullable(note) }),
  v.object({ type: v.literal("abort"), id, result: v.picklist(["busy", "rolled-back", "unknown"]), reason }),
]);
/** A message on the ring. `id` names a change. */
export type RingMessage = v.InferOutput<typeof RING_MESSAGE>;

/** Returns why a file, or the message that carries it, is too large to distribute, or null. */
export function sizeFault(message: { readonly text: string }): string | null {
  const fileBytes = new TextEncoder().encode(message.text).length;
  if (fileBytes > FILE_BYTES_MAX) return overLimit("The file", fileBytes, FILE_BYTES_MAX);
  // JSON needs two bytes for a tab or a line feed, and six for another control character.
  const { length } = encodeJson(0, message);
  return length > JSON_BYTES_MAX
    ? overLimit("The message that carries the file as JSON", length, JSON_BYTES_MAX)
    : null;
}

/** Returns a check within the limits of a message. */
export function boundedCheck(check: FileCheck): FileCheck {
  const bounded = (texts: readonly string[]) => texts.slice(0, NOTES_MAX).map(shortNote);
  return {
    ...check,
    error: check.error === null ? null : shortNote(check.error),
    warnings: bounded(check.warnings),
    restartKeys: bounded(check.restartKeys),
    dependents: bounded(check.dependents),
  };
}

/**
 * Returns an outcome that fits into a response. Each vote describes all nodes, so the votes of 200 members may not fit.
 * They then lose their lists of nodes and links, and most warnings. A client treats the links as not known.
 */
export function boundedOutcome(outcome: RolloutOutcome): RolloutOutcome {
  if (encodeJson(0, outcome).length <= JSON_BYTES_MAX) return outcome;
  const votes = outcome.votes.map(({ connectedLinks: _, ...vote }) => ({
    ...vote,
    nodeIds: vote.nodeIds && [vote.nodeId],
    warnings: vote.warnings.slice(0, 2),
  }));
  return { ...outcome, votes };
}

function shortNote(content: string): string {
  return escapeControls(content).slice(0, NOTE_LENGTH_MAX);
}

/** Encodes a value after `headerBytes` zeros. */
export function encodeJson(headerBytes: number, value: unknown): Uint8Array {
  const json = new TextEncoder().encode(JSON.stringify(value));
  const bytes = new Uint8Array(headerBytes + json.length);
  bytes.set(json, headerBytes);
  return bytes;
}

/** Decodes the value after `headerBytes`. @throws CodecError */
export function decodeJson<T>(
  headerBytes: number,
  bytes: Uint8Array,
  schema: v.GenericSchema<unknown, T>,
): T {
  const json = new TextDecoder().decode(bytes.subarray(headerBytes));
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), json, { abortEarly: true });
  if (result.success) return result.output;
  // The issue's own message would repeat the value, which may be long or secret.
  const [issue] = result.issues;
  throw new CodecError("rollout message", v.getDotPath(issue) ?? "body", `fails the check ${issue.type}`);
}

/**
 * Whether one committed file is the successor of another. A file that was written in another way neither replaces nor
 * is replaced. The version alone does not decide, because such a file may have set it back between two commits.
 */
export function supersedes(one: FileStamp, other: FileStamp): boolean {
  if (other.sequence === 0 || one.sequence < other.sequence || one.digest === other.digest) return false;
  if (one.version !== other.version) return BigInt(one.version) > BigInt(other.version);
  // Two rings can commit the same version when one has lost touch with the other. Every node chooses the later one.
  return one.sequence > other.sequence || one.digest > other.digest;
}

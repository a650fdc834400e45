import { CodecError } from "@corosync/codec";

// The messages of the rollout service. They are rare, so each is a header followed by JSON in UTF-8.

/** The longest corosync.conf that is distributed, in UTF-16 code units. */
export const FILE_LENGTH_MAX = 128 * 1024;
/** The most warnings, keys or programs that a node names, and the length of each. Longer texts are cut. */
const NOTES_MAX = 20;
const NOTE_LENGTH_MAX = 400;
const NODES_MAX = 1024;
const HOLD_MAX_MS = 60_000;

export const REQUEST_ID = { state: 0, propose: 1 } as const;

/** Identifies a corosync.conf, and orders it among others. */
export interface FileStamp {
  /** `totem.config_version` in decimal, because it has 64 bits; "0" if the file has none. */
  readonly version: string;
  /** The SHA-256 of the text, in hexadecimal. */
  readonly digest: string;
  /**
   * The sequence of the ring that committed the file, but at least that of the file before it, since nodes can lose
   * their ring ids. It is 0 if the file was written in another way.
   */
  readonly sequence: number;
}

/** What a node says of a file. */
export interface FileCheck {
  /** Why the node cannot use the file, or null if it can. */
  readonly error: string | null;
  readonly warnings: readonly string[];
  /** The changed keys that take effect only at the node's next start. */
  readonly restartKeys: readonly string[];
  /** The `config_version` of the file, in decimal. */
  readonly version: string;
  /** The ids in the file's nodelist, or null if the file removes this node. */
  readonly nodeIds: readonly number[] | null;
  /** The digest of the node's own corosync.conf, which may have been changed since the node loaded it. */
  readonly diskDigest: string;
  /** The programs on this node that must be asked before it shuts down, such as Pacemaker. */
  readonly dependents: readonly string[];
}

/** A node's vote on a proposed file. */
export interface NodeVote extends FileCheck {
  readonly nodeId: number;
  /** The file that the node runs with. */
  readonly running: FileStamp;
}

/** A request to change corosync.conf on all members. */
export interface Proposal {
  readonly text: string;
  /** The file and the ring sequence that the change was planned for, as `RolloutState` gave them. */
  readonly base: FileStamp;
  readonly ring: number;
  /** The digests of the files that may be replaced: each `diskDigest` of the dry run. A dry run ignores them. */
  readonly replaces: readonly string[];
  /** Whether the nodes only vote. */
  readonly isDryRun: boolean;
  /** How long the ring must hold with the new file before it is committed, in ms. */
  readonly holdMs: number;
  /** Whether the nodes roll back if the ring is not quorate with the new file. */
  readonly needsQuorum: boolean;
}

const RESULTS = ["checked", "committed", "refused", "busy", "rolled-back", "unknown"] as const;

/** How a proposal ended. */
export interface RolloutOutcome {
  /**
   * - `checked`: all nodes voted for a dry run
   * - `committed`: the file is the cluster's; nodes that are away get it when they return
   * - `refused`, `busy`, `rolled-back`: no node has the file or will get it. After `busy`, plan the change again
   * - `unknown`: the ring broke at the last step. If any node has committed, all get the file when they meet it
   */
  readonly result: "checked" | "committed" | "refused" | "busy" | "rolled-back" | "unknown";
  /** The reason for the result. After `committed` it is empty, unless a node failed to write or load the file. */
  readonly reason: string;
  readonly votes: readonly NodeVote[];
}

/** What a change is planned from. */
export interface RolloutState {
  /** The path of corosync.conf on this node. */
  readonly path: string;
  /** The text that this node runs with, and its stamp. */
  readonly text: string;
  readonly stamp: FileStamp;
  /** The sequence of the ring, or 0 while the members change or another file is being tried. */
  readonly ring: number;
  readonly members: readonly number[];
  /** The members that run this service. The others, such as C nodes, need the file to be copied by hand. */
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

/** A message on the ring. `id` names a change. */
export type RingMessage =
  | ({ readonly type: "status" } & MemberStatus)
  | ({ readonly type: "propose"; readonly id: string } & Proposal)
  | { readonly type: "vote"; readonly id: string; readonly check: FileCheck; readonly running: FileStamp }
  | { readonly type: "held" | "confirm"; readonly id: string }
  | { readonly type: "installed"; readonly id: string; readonly error: string | null }
  | {
      readonly type: "abort";
      readonly id: string;
      readonly result: RolloutOutcome["result"];
      readonly reason: string;
    };

/** A datagram beside the ring, for nodes that lack the newest file. Offsets count UTF-16 code units. */
export type Datagram =
  | { readonly type: "offer"; readonly stamp: FileStamp; readonly length: number }
  | { readonly type: "decline"; readonly digest: string }
  | { readonly type: "fetch"; readonly digest: string; readonly offset: number }
  | { readonly type: "chunk"; readonly digest: string; readonly offset: number; readonly text: string };

/** Checks a JSON value and returns it with its type. @throws CodecError */
type Reader<T> = (value: unknown, field: string) => T;

function reader<T>(expected: string, accepts: (value: unknown) => boolean): Reader<T> {
  return (value, field) => {
    if (!accepts(value)) throw new CodecError("rollout message", field, `expected ${expected}`);
    return value as T;
  };
}

const boolean = reader<boolean>("a boolean", (value) => typeof value === "boolean");
const array = (most: number) =>
  reader<unknown[]>(`at most ${most} entries`, (value) => Array.isArray(value) && value.length <= most);
const record = reader<Record<string, unknown>>("an object", (value) => typeof value === "object" && !!value);
const integer = (most: number) =>
  reader<number>(
    `an integer up to ${most}`,
    (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= most,
  );
const matching = (pattern: RegExp) =>
  reader<string>(`a text like ${pattern}`, (value) => typeof value === "string" && pattern.test(value));
const text = reader<string>(
  `at most ${FILE_LENGTH_MAX} characters`,
  (value) => typeof value === "string" && value.length <= FILE_LENGTH_MAX,
);
const oneOf = <T extends string>(...choices: readonly T[]) =>
  reader<T>(choices.join(" or "), (value) => choices.includes(value as T));

/** Notes go to logs and terminals. */
const note: Reader<string> = (value, field) => shortNote(text(value, field));

function list<T>(item: Reader<T>, most: number): Reader<readonly T[]> {
  return (value, field) => array(most)(value, field).map((one) => item(one, field));
}

function orNull<T>(read: Reader<T>): Reader<T | null> {
  return (value, field) => (value === null ? null : read(value, field));
}

function object<T>(fields: { readonly [Key in keyof T]: Reader<T[Key]> }): Reader<T> {
  return (value, field) => {
    const given = record(value, field);
    const readers: [string, Reader<unknown>][] = Object.entries(fields);
    return Object.fromEntries(readers.map(([key, read]) => [key, read(given[key], key)])) as T;
  };
}

function union<T extends { readonly type: string }>(
  types: { readonly [Type in T["type"]]: Reader<Omit<T & { type: Type }, "type">> },
): Reader<T> {
  return (value, field) => {
    const type = oneOf(...(Object.keys(types) as T["type"][]))(record(value, field)["type"], "type");
    return { ...types[type](value, field), type } as unknown as T;
  };
}

const id = matching(/^[\w.]{1,64}$/);
const version = matching(/^\d{1,20}$/);
const digest = matching(/^[0-9a-f]{64}$/);
const sequence = integer(Number.MAX_SAFE_INTEGER);
const offset = integer(FILE_LENGTH_MAX);
const nodeId = integer(0xffff_ffff);
const nodeIds = list(nodeId, NODES_MAX);
const notes = list(note, NOTES_MAX);
const result = oneOf(...RESULTS);

const readStamp = object<FileStamp>({ version, digest, sequence });

const checkFields = {
  error: orNull(note),
  warnings: notes,
  restartKeys: notes,
  version,
  nodeIds: orNull(nodeIds),
  diskDigest: digest,
  dependents: notes,
};
const proposalFields = {
  text,
  base: readStamp,
  ring: sequence,
  replaces: list(digest, NODES_MAX),
  isDryRun: boolean,
  holdMs: integer(HOLD_MAX_MS),
  needsQuorum: boolean,
};

export const readProposal = object<Proposal>(proposalFields);

export const readOutcome = object<RolloutOutcome>({
  result,
  reason: note,
  votes: list(object<NodeVote>({ ...checkFields, nodeId, running: readStamp }), NODES_MAX),
});

export const readState = object<RolloutState>({
  path: text,
  text,
  stamp: readStamp,
  ring: sequence,
  members: nodeIds,
  participants: nodeIds,
  highestVersion: version,
});

export const readRingMessage = union<RingMessage>({
  status: object({ running: readStamp, change: orNull(id) }),
  propose: object({ id, ...proposalFields }),
  vote: object({ id, check: object<FileCheck>(checkFields), running: readStamp }),
  held: object({ id }),
  confirm: object({ id }),
  installed: object({ id, error: orNull(note) }),
  abort: object({ id, result: oneOf("busy", "rolled-back", "unknown"), reason: note }),
});

export const readDatagram = union<Datagram>({
  offer: object({ stamp: readStamp, length: offset }),
  decline: object({ digest }),
  fetch: object({ digest, offset }),
  chunk: object({ digest, offset, text }),
});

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

function shortNote(content: string): string {
  return content.slice(0, NOTE_LENGTH_MAX).replace(/\p{Cc}/gu, "?");
}

/** Encodes a value after `headerBytes` zeros. */
export function encodeJson(headerBytes: number, value: unknown): Uint8Array {
  const json = new TextEncoder().encode(JSON.stringify(value));
  const bytes = new Uint8Array(headerBytes + json.length);
  bytes.set(json, headerBytes);
  return bytes;
}

/** Decodes the value after `headerBytes`. @throws CodecError */
export function decodeJson<T>(headerBytes: number, bytes: Uint8Array, read: Reader<T>): T {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder().decode(bytes.subarray(headerBytes)));
  } catch {
    throw new CodecError("rollout message", "body", "expected JSON");
  }
  return read(value, "body");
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

import { ByteSpan } from "@corosync/codec";
import type { ServerConnection } from "@corosync/ipc";
import { CPG_NAME_DATA_AT, CPG_NAME_MAX_BYTES, cpgName } from "../protocol/cpg-name.ts";
import { mcastHeader, partialMcastHeader } from "../protocol/ring-messages.ts";
import type { Iterations } from "./iteration.ts";

/** A process of some node in a group. A process in two groups is in the list twice. */
export interface Process {
  readonly nodeId: number;
  readonly pid: number;
  readonly group: Group;
  /** The number of the last synchronization whose joinlists named this process, or null if none has. */
  listedIn: number | null;
}

/** The progress of a connection in joining and leaving its group (spec services-cpg-sam 3.1). */
export type JoinState = "unjoined" | "joinStarted" | "joinCompleted" | "leaveStarted";

/** A client of the CPG service. It can be in one group. */
export class GroupConnection {
  state: JoinState = "unjoined";
  /** The group of the last join; null before the first and after a leave. */
  group: Group | null = null;
  pid = 0;
  /** The number of membership events sent to this connection, used to detect a change between two fragments. */
  transitions = 0;
  transitionsAtFirstFragment = 0;
  iterations: Iterations | null = null;
  /** Headers for the connection's messages, all but their lengths filled in by `enter`. */
  readonly mcast = new ByteSpan(new Uint8Array(mcastHeader.size));
  readonly partialMcast = new ByteSpan(new Uint8Array(partialMcastHeader.size));

  constructor(readonly server: ServerConnection) {}

  /** True when the connection may multicast to its group. */
  get sends(): boolean {
    return this.state === "joinStarted" || this.state === "joinCompleted";
  }

  /** Starts joining a group, and prepares the message headers. */
  enter(group: Group, pid: number, nodeId: number): void {
    this.state = "joinStarted";
    this.group = group;
    this.pid = pid;
    const { name } = group;
    mcastHeader.encodeInto({ name, messageLength: 0, pid, sourceNodeId: nodeId }, this.mcast.bytes);
    partialMcastHeader.encodeInto(
      { name, messageLength: 0, fragmentLength: 0, pid, type: 0, sourceNodeId: nodeId },
      this.partialMcast.bytes,
    );
  }
}

/** A group that some process of the cluster or some local connection is in. */
export class Group {
  /** The name in its wire format: 136 bytes, padded with zeros. */
  readonly encodedName: Uint8Array;
  readonly name: Uint8Array;
  /** The group's part of the process list, in its order. */
  processes: Process[] = [];
  /** How many processes each node has in the group. */
  readonly processesOfNode = new Map<number, number>();
  /** Local connections that get the group's events. */
  receivers: GroupConnection[] = [];
  /** The number of connections and pending leaves that refer to the group and keep it from being released. */
  references = 0;

  constructor(
    name: Uint8Array,
    readonly hash: number,
  ) {
    this.encodedName = new Uint8Array(cpgName.size);
    cpgName.write(new DataView(this.encodedName.buffer), 0, name);
    this.name = this.encodedName.subarray(CPG_NAME_DATA_AT, CPG_NAME_DATA_AT + name.length);
  }

  get unused(): boolean {
    return this.processes.length === 0 && this.receivers.length === 0 && this.references === 0;
  }
}

/**
 * The table of all groups. A lookup compares the name in place and allocates nothing. The most recently found group is
 * tried first, since messages come in runs.
 */
export class GroupTable {
  readonly #buckets = new Map<number, Group[]>();
  #last: Group | null = null;

  /** Finds the group whose `cpg_name` is at offset `at`. Returns null if it is unknown or the name is too long. */
  find(span: ByteSpan, at: number): Group | null {
    const length = span.u32(at);
    if (length > CPG_NAME_MAX_BYTES) return null;
    const start = span.offset + at + CPG_NAME_DATA_AT;
    const last = this.#last;
    if (last !== null && equals(last.name, span.bytes, start, length)) return last;
    const bucket = this.#buckets.get(hashOf(span.bytes, start, length));
    if (bucket === undefined) return null;
    for (const group of bucket) {
      if (equals(group.name, span.bytes, start, length)) {
        this.#last = group;
        return group;
      }
    }
    return null;
  }

  findName(name: Uint8Array): Group | null {
    const bucket = this.#buckets.get(hashOf(name, 0, name.length));
    return bucket?.find((group) => equals(group.name, name, 0, name.length)) ?? null;
  }

  /** Returns the group of that name, and creates it if necessary. */
  obtain(name: Uint8Array): Group {
    const known = this.findName(name);
    if (known !== null) return known;
    const group = new Group(name, hashOf(name, 0, name.length));
    const bucket = this.#buckets.get(group.hash);
    if (bucket === undefined) this.#buckets.set(group.hash, [group]);
    else bucket.push(group);
    return group;
  }

  /** Returns the group whose `cpg_name` is at offset `at`, and creates it if necessary. */
  obtainAt(span: ByteSpan, at: number): Group {
    const start = at + CPG_NAME_DATA_AT;
    return this.find(span, at) ?? this.obtain(span.copy(start, start + span.u32(at)));
  }

  /** Forgets the group if nothing is in it any more. */
  release(group: Group): void {
    if (!group.unused) return;
    if (this.#last === group) this.#last = null;
    const bucket = this.#buckets.get(group.hash) ?? [];
    const index = bucket.indexOf(group);
    if (index < 0) return;
    bucket.splice(index, 1);
    if (bucket.length === 0) this.#buckets.delete(group.hash);
  }

  get size(): number {
    let groups = 0;
    for (const bucket of this.#buckets.values()) groups += bucket.length;
    return groups;
  }
}

function equals(name: Uint8Array, bytes: Uint8Array, start: number, length: number): boolean {
  if (name.length !== length) return false;
  for (let i = 0; i < length; i++) if (name[i] !== bytes[start + i]) return false;
  return true;
}

const FNV_OFFSET_BASIS = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

/** FNV-1a. */
function hashOf(bytes: Uint8Array, start: number, length: number): number {
  let hash = FNV_OFFSET_BASIS;
  for (let i = start; i < start + length; i++) hash = Math.imul(hash ^ bytes[i]!, FNV_PRIME);
  return hash;
}

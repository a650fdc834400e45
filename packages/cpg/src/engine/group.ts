import { ByteSpan } from "@corosync/codec";
import type { ServerConnection } from "@corosync/ipc";
import { CPG_NAME_DATA_AT, cpgName } from "../protocol/cpg-name.ts";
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
  /** The pid of the last join, which is meaningful only while `group` is set. */
  pid = 0;
  /** The number of membership events sent to this connection, used to detect a change between two fragments. */
  transitions = 0;
  /** The value of `transitions` when the connection began its latest fragmented message. */
  transitionsAtFirstFragment = 0;
  /** Null until the connection opens its first iteration. */
  iterations: Iterations | null = null;
  /** Headers for the connection's messages, which `enter` fills in except for lengths and fragment type. */
  readonly mcast = new ByteSpan(new Uint8Array(mcastHeader.size));
  readonly partialMcast = new ByteSpan(new Uint8Array(partialMcastHeader.size));

  constructor(readonly server: ServerConnection) {}

  /** True when the connection may multicast to its group. */
  get maySend(): boolean {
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
  /**
   * The group's part of the process list, in its order. `ProcessList` maintains it. A sorted array is enough, because
   * the event for each change has the whole list anyway.
   */
  processes: Process[] = [];
  /** How many processes each node has in the group; nodes with none are absent. `ProcessList` maintains it. */
  readonly processesOfNode = new Map<number, number>();
  /** Local connections that get the group's events. `GroupMembership` maintains it. */
  receivers: GroupConnection[] = [];
  /** Local connections that have entered the group and are not finalized, by pid. `GroupMembership` maintains it. */
  readonly connections = new Map<number, GroupConnection>();
  /** The number of connections and pending leaves that refer to the group. `GroupTable` maintains it. */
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

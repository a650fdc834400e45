/** What a store's thread, the program's and the ring's tell each other. Each sends at most one message in a turn. */
import type { MessagePort } from "node:worker_threads";
import type { ConnectOptions } from "@corosync/client";
import { CsError } from "@corosync/service";
import { EVENT_BYTES } from "@corosync/service/internal";
import type { Process, ReplicaEvent } from "../protocol/host.ts";
import type { TermStart } from "../protocol/log.ts";
import type { ReadOnlyReason } from "../protocol/read-only-reason.ts";
import type { NodeList } from "./node-list.ts";
import type { StoreSettings } from "./store-settings.ts";
import type { CommandResult } from "./store-state.ts";

/** Asks for a store to be served on a port. */
export interface StoreConnection {
  readonly port: MessagePort;
  readonly settings: StoreSettings;
}

/** What a store's thread starts with: a port to its `StoreLink`, or what it needs to be its own link beside a daemon. */
export type WorkerData =
  | { readonly ring: MessagePort }
  | (StoreConnection & { readonly connectOptions: ConnectOptions });

/** Collects messages, and sends them together after all pending promise callbacks. */
export class Outbox<Message> {
  #messages: Message[] = [];

  constructor(readonly send: (messages: Message[]) => void) {}

  post(message: Message): void {
    if (this.#messages.push(message) === 1) void Promise.resolve().then(() => process.nextTick(this.flush));
  }

  readonly flush = (): void => {
    const messages = this.#messages;
    this.#messages = [];
    if (messages.length > 0) this.send(messages);
  };
}

/** An error loses its class and its own properties on its way between threads. */
export interface SavedError extends Pick<CsError, "code" | "message"> {
  readonly cause?: Pick<NodeJS.ErrnoException, "code" | "errno" | "message">;
}

export function saveError({ code = "CS_ERR_LIBRARY", message, cause }: CsError): SavedError {
  if (!(cause instanceof Error)) return { code, message };
  return { code, message, cause: { message: cause.message, ...pick(cause as NodeJS.ErrnoException) } };
}

const pick = ({ code, errno }: NodeJS.ErrnoException) => ({ code, errno });

export function restoreError({ code, message, cause }: SavedError): CsError {
  return Object.assign(new CsError(code, "", cause && { cause }), { message });
}

// ---- Between the ring and the store ----

/** The node of a store. */
export interface StoreNode {
  readonly nodeId: number;
  /** Identifies it in its directory. */
  readonly name: string;
  /** The longest pause between two attempts to reconnect to its engine. */
  readonly reconnectMs: number;
}

/** What an embedded node needs to know of its store. */
export interface MemberState {
  /** The first entry of the log's last term, which names the voters. It may not be committed yet. */
  readonly lastTerm: TermStart | null;
  /** Whether the member is in sync, and has applied the first entry of the term. */
  readonly isOpen: boolean;
  readonly members: readonly string[];
  /** The entries of the map `NODE_MAP`. */
  readonly records: readonly (readonly [key: string, value: string, revision: number])[];
}

export type GroupEvent =
  | readonly ["message", nodeId: number, pid: number, Uint8Array]
  | readonly ["membership", readonly Process[]]
  | readonly ["configuration", ring: string, nodes: readonly number[]]
  | readonly ["address", nodeId: number, address: string | undefined]
  | readonly ["disconnected"]
  /** The store was too far behind, so the link has left the group. */
  | readonly ["overflow"];

export type ToStore =
  | readonly ["open", StoreSettings, StoreNode]
  | readonly ["nodes", NodeList]
  | readonly ["start"]
  /** `pid` is the one under which the store has joined. */
  | readonly ["group", pid: number, GroupEvent]
  | readonly ["sent", id: number, isSent: boolean]
  | readonly ["connect", MessagePort, isOwner: boolean]
  | readonly ["propose", id: number, command: readonly string[], isWrite: boolean]
  | readonly ["stop", SavedError];

export type FromStore =
  | readonly ["join", pid: number]
  | readonly ["leave"]
  /** Unless the id is 0, "sent" follows when the group has room for more. */
  | readonly ["send", Uint8Array, id: number]
  /** Of the group's messages. */
  | readonly ["taken", bytes: number, count: number]
  | readonly ["state", MemberState]
  | readonly ["outcome", id: number, isApplied: boolean]
  | readonly ["warning", text: string]
  | readonly ["stopped", SavedError];

// ---- Between the program and the store ----

/** A change to a map. `was` is the previous value, if there was one. */
export type MapChange<Value> =
  | {
      readonly type: "set";
      readonly key: string;
      readonly value: Value;
      readonly revision: number;
      readonly was: Value | undefined;
    }
  | { readonly type: "delete" | "expire" | "evict"; readonly key: string; readonly was: Value };

/** Why a watcher has missed changes. */
export type Gap = "snapshot" | "overflow";

/** The words of a watch's shared counters: how many want its changes, and the bytes that are on their way. */
export const [WATCHERS, UNREAD_BYTES] = [0, 1];

/** Counts two bytes for a character, which is what a string takes at most. */
export function sizeOfChange(change: MapChange<string>): number {
  const value = change.type === "set" ? change.value : "";
  return EVENT_BYTES + 2 * (change.key.length + value.length + (change.was?.length ?? 0));
}

/** A command that grows is refused while the disk is full. Bookkeeping is no write; see `Proposal`. */
export type CommandKind = "grows" | "shrinks" | "bookkeeping";

export type Request =
  /** The program has opened the database. */
  | readonly ["reading"]
  /** The program could not read it. */
  | readonly ["damaged", message: string]
  | readonly ["propose", id: number, command: readonly string[], kind: CommandKind]
  | readonly ["withdraw", id: number]
  /** Stands for all reads up to this id. */
  | readonly ["read", id: number]
  /** Asks for the next lines of a dump. */
  | readonly ["dump", id: number, dump: number, map: string]
  | readonly ["endDump", dump: number]
  | readonly ["watch", id: number, map: string, counters: Int32Array]
  | readonly ["unwatch", id: number]
  | readonly ["recover", when: "always" | "now" | "no"]
  /** With `handsOver`, a member without a directory first gives its vote to another. */
  | readonly ["close", handsOver: boolean];

/** The state of the member, as a program sees it. */
export interface StoreStatus {
  readonly id: string;
  readonly members: readonly string[];
  readonly voters: readonly number[];
  readonly epoch: number;
  readonly isReady: boolean;
  readonly readOnlyReason: ReadOnlyReason | null;
  readonly usage: StoreUsage;
}

/** How full a store is. */
export interface StoreUsage {
  /** The room on disk that all entries take. It is computed from their lengths, and is the same on all members. */
  readonly bytes: number;
  /** The same without the entries of caches, which are evicted to make room. */
  readonly permanentBytes: number;
  /** The cluster's limit for `bytes`. */
  readonly limitBytes: number;
  /** The largest write: 4 MiB, or an eighth of the limit if that is less. */
  readonly maxWriteBytes: number;
  /** Whether this member's disk has little room for the store to grow, or too few of the others have. */
  readonly isDiskFull: boolean;
  /** The size of this member's volume, and the size that the limit needs. With less the member is not ready. */
  readonly volumeBytes: number;
  readonly neededVolumeBytes: number;
}

/** The lines of a dump end with null. */
export type Answer = CommandResult | "unknown" | "withdrawn" | "diskFull" | "dumpLost" | string[] | null;

export type Report =
  | readonly ["opened", file: string]
  | readonly ["status", StoreStatus]
  | readonly ["answer", id: number, Answer]
  | readonly ["read", id: number]
  | readonly ["change", watch: number, MapChange<string> | Gap]
  | readonly ["event", ReplicaEvent]
  | readonly ["warning", text: string]
  | readonly ["stopped", SavedError];

/** The shared time, and what has happened. */
export type Reports = readonly [timeMs: number, readonly Report[]];

/** What a program and a store in another thread tell each other. Each side sends at most one message in a turn. */
import type { MessagePort } from "node:worker_threads";
import type { ConnectOptions } from "@corosync/client";
import type { CsError } from "@corosync/service";
import { EVENT_BYTES } from "@corosync/service/internal";
import type { ReplicaEvent } from "../protocol/host.ts";
import type { ReadOnlyReason } from "../protocol/read-only-reason.ts";
import type { StoreSettings } from "./store-settings.ts";
import type { CommandResult, MapChange } from "./store-state.ts";
import type { TableMemory } from "./table.ts";

/** Asks a thread to serve a store on a port. */
export interface StoreConnection {
  readonly port: MessagePort;
  readonly settings: StoreSettings;
}

/** What the worker beside a daemon starts with. */
export interface WorkerData extends StoreConnection {
  readonly connectOptions: ConnectOptions;
}

/** The words of a watch's shared counters: how many want its changes, and the bytes that are on their way. */
export const [WATCHERS, UNREAD_BYTES] = [0, 1];

/** Counts two bytes for a character, which is what a string takes at most. */
export function sizeOfChange(change: MapChange<string>): number {
  const value = change.type === "set" ? change.value : "";
  return EVENT_BYTES + 2 * (change.key.length + value.length + (change.was?.length ?? 0));
}

/** A command that grows is refused while this member's disk is full. Bookkeeping is no write; see `Proposal`. */
export type CommandKind = "grows" | "shrinks" | "bookkeeping";

export type Request =
  | readonly ["propose", id: number, command: readonly string[], kind: CommandKind]
  | readonly ["withdraw", id: number]
  /** Stands for all reads up to this id. */
  | readonly ["read", id: number]
  | readonly ["dump", id: number, namespace: string]
  | readonly ["watch", id: number, namespace: string, counters: Int32Array]
  | readonly ["unwatch", id: number]
  | readonly ["recover", when: "always" | "now" | "no"]
  /** With `handsOver`, a member in memory first gives its vote to another. */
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
  /** The memory that all entries take. */
  readonly bytes: number;
  /** The same without the entries of caches, which are evicted to make room. */
  readonly permanentBytes: number;
  /** The smallest `maxStoreBytes` of the members. */
  readonly limitBytes: number;
  /** Whether this member's disk has no room for the store to grow, or too few of the others have. */
  readonly isDiskFull: boolean;
}

export type Answer = CommandResult | "unknown" | "withdrawn" | "diskFull" | Uint8Array[];

export type Report =
  | readonly ["table", TableMemory]
  | readonly ["status", StoreStatus]
  | readonly ["answer", id: number, Answer]
  | readonly ["read", id: number]
  /** Null if changes were dropped, because the program did not take them. */
  | readonly ["change", watch: number, MapChange<string> | null]
  | readonly ["event", ReplicaEvent]
  | readonly ["warning", text: string]
  | readonly ["stopped", Pick<CsError, "code" | "message">];

/** The shared time, and what has happened. */
export type Reports = readonly [timeMs: number, readonly Report[]];

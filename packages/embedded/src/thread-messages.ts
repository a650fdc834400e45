import type { MessagePort } from "node:worker_threads";
import type { Logger } from "@corosync/totem";
import type { PeerNodeOptions } from "./peer-node.ts";

/** The index of the only element of `queuedLines`. */
export const LINE_COUNT_INDEX = 0;

/** What the thread of a node starts with. */
export interface ThreadData {
  readonly options: PeerNodeOptions;
  /** Leads to the thread of its store. */
  readonly store: MessagePort;
  /** Counts the log lines that the program has not taken yet. Null if it has no logger. */
  readonly queuedLines: Int32Array | null;
}

export type ToThread =
  | { readonly type: "connect"; readonly service: string; readonly port: MessagePort }
  | { readonly type: "store"; readonly port: MessagePort }
  | { readonly type: "end" };

export type LoggerMethod = Exclude<keyof Logger, "child">;

export type FromThread =
  | { readonly type: "ready"; readonly services: readonly string[] }
  | { readonly type: "notSaved"; readonly error: Error }
  /** The node has stopped, but a thread is still waiting for the disk. */
  | { readonly type: "stalled" }
  | { readonly type: "warning"; readonly text: string; readonly name: string }
  | { readonly type: "log"; readonly subsys: string; readonly level: LoggerMethod; readonly text: string };

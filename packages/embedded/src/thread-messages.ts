import type { MessagePort } from "node:worker_threads";
import type { Logger } from "@corosync/totem";
import type { PeerNodeOptions } from "./peer-node.ts";

/** The index of the only element of `queuedLines`. */
export const LINE_COUNT_INDEX = 0;

/** Shared memory in which a node's thread says that it is ending, and whether it has lost messages. */
export type ThreadState = Int32Array;

/** What the thread of a node starts with. */
export interface ThreadData {
  readonly options: PeerNodeOptions;
  /** Leads to the thread of its store. */
  readonly store: MessagePort;
  /** Counts the log lines that the program has not taken yet. Null if it has no logger. */
  readonly queuedLines: Int32Array | null;
  readonly state: ThreadState;
  /** Whether the program may continue after the thread has been terminated, because a worker thread opened the node. */
  readonly isTerminable: boolean;
}

export type ToThread =
  | { readonly type: "connect"; readonly service: string; readonly port: MessagePort }
  | { readonly type: "store"; readonly port: MessagePort }
  /** Answers `readyToLoad`. The program is blocked until the thread changes the only word of `progress`. */
  | { readonly type: "load"; readonly progress: Int32Array }
  /** Asks the node to leave the ring, and its thread to end. */
  | { readonly type: "end" }
  /** Asks the thread to send the program's messages and end, because the program is exiting. */
  | { readonly type: "exit" };

export type LoggerMethod = Exclude<keyof Logger, "child">;

export type FromThread =
  /** The thread is waiting for permission to load its native code. */
  | { readonly type: "readyToLoad" }
  | { readonly type: "ready"; readonly services: readonly string[] }
  /** The node has stopped without saving a state, or without sending a message. */
  | { readonly type: "loss"; readonly error: Error }
  /** The node has stopped, but a thread is still waiting for the disk. */
  | { readonly type: "stalled" }
  | { readonly type: "warning"; readonly text: string; readonly name: string }
  | { readonly type: "log"; readonly subsys: string; readonly level: LoggerMethod; readonly text: string };

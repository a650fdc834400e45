import { escapeControls } from "@corosync/support";

/** An event that is shown to the user as one line. */
export interface ClusterEvent {
  readonly timeMs: number;
  /** Number of the node that it happened on or that saw it; null for the whole cluster. */
  readonly node: number | null;
  readonly kind: EventKind;
  readonly text: string;
}

export type EventKind =
  | "start"
  | "stop"
  | "ring"
  | "group"
  | "message"
  | "program"
  | "service"
  | "network"
  | "check"
  | "log"
  | "error";

const RESET = "\u001b[0m";
const DIM = "\u001b[2m";
const KIND_COLOURS: Readonly<Record<EventKind, string>> = {
  start: "\u001b[32m",
  stop: "\u001b[33m",
  ring: "\u001b[36m",
  group: "\u001b[34m",
  message: "",
  program: "\u001b[1m",
  service: "\u001b[1m",
  network: "\u001b[35m",
  check: "\u001b[1m",
  log: DIM,
  error: "\u001b[31m",
};

/** `12:00:01.250  node 2   message  node 1 says: hello`, with colours when asked for. */
export function eventLine(event: ClusterEvent, colours: boolean): string {
  const time = clock(event.timeMs);
  const node = (event.node === null ? "cluster" : `node ${event.node}`).padEnd(7);
  const kind = event.kind.padEnd(7);
  const text = escapeControls(event.text);
  if (!colours) return `${time}  ${node}  ${kind}  ${text}`;
  const colour = KIND_COLOURS[event.kind];
  return `${DIM}${time}${RESET}  ${node}  ${colour}${kind}  ${text}${colour === "" ? "" : RESET}`;
}

function clock(timeMs: number): string {
  const date = new Date(timeMs);
  const parts = [date.getHours(), date.getMinutes(), date.getSeconds()];
  const time = parts.map((part) => String(part).padStart(2, "0")).join(":");
  return `${time}.${String(date.getMilliseconds()).padStart(3, "0")}`;
}

import type { ByteSpan } from "@corosync/codec";

/** Reads a trace. */
export interface TraceReader {
  /** Gets a line for every event. */
  line(text: string): void;
  /** Whether packets are traced as well. */
  readonly packets?: boolean;
}

/** The data of an event that is measured. The event's text is meant for people, and may be reworded. */
export type EventFacts =
  | { readonly type: "delivery"; readonly senderNodeId: number; readonly senderPid: number }
  | { readonly type: "quorum"; readonly quorate: boolean; readonly members: readonly number[] }
  | { readonly type: "ring"; readonly members: readonly number[] };

/** An event of a run. Packets do not count as events. */
export interface TraceEvent {
  readonly nowMs: number;
  /** The id of the node, or 0 for the cluster. */
  readonly nodeId: number;
  readonly kind: string;
  readonly text: string;
  readonly facts?: EventFacts | undefined;
}

/** The offset of the packet type (spec totem 2.2). */
const TYPE_AT = 3;
const PACKET_NAMES = ["token", "mcast", "merge detect", "join", "commit token", "hold cancel"];

/** Records the events of a run in a hash, and also as lines of text if there is a reader. */
export class Trace {
  #hash = 0x811c9dc5;
  readonly #reader: TraceReader | null;

  /** @param check is called with every event, and may throw */
  constructor(
    reader: TraceReader | null,
    readonly check: ((event: TraceEvent) => void) | null = null,
  ) {
    this.#reader = reader;
  }

  /** @param value distinguishes this event from others of its kind in the hash */
  add(
    nowMs: number,
    nodeId: number,
    kind: string,
    value: number,
    text: () => string,
    facts?: EventFacts,
  ): void {
    this.#mix(Math.round(nowMs * 1000) | 0);
    this.#mix((kind.charCodeAt(0) << 24) ^ (kind.charCodeAt(kind.length - 1) << 16) ^ nodeId);
    this.#mix(value);
    if (this.#reader !== null) this.#print(nowMs, nodeId, kind, text());
    this.check?.({ nowMs, nodeId, kind, text: text(), facts });
  }

  /** Records that a packet arrives at a running node. */
  packet(nowMs: number, from: number, to: number, { view, length }: ByteSpan): void {
    this.#mix((nowMs * 1000) | 0);
    this.#mix((from << 16) ^ (to << 5) ^ length);
    if (this.#reader?.packets !== true) return;
    const name = length > TYPE_AT ? PACKET_NAMES[view.getUint8(TYPE_AT)] : undefined;
    this.#print(nowMs, to, "packet", `${name ?? "damaged"} of node ${from}, ${length} bytes`);
  }

  get hash(): string {
    return (this.#hash >>> 0).toString(16).padStart(8, "0");
  }

  #print(nowMs: number, nodeId: number, kind: string, text: string): void {
    const seconds = (nowMs / 1000).toFixed(6).padStart(14);
    this.#reader!.line(`${seconds}  ${String(nodeId).padStart(3)}  ${kind.padEnd(12)}  ${text}`);
  }

  #mix(value: number): void {
    const hash = Math.imul(this.#hash ^ value, 0x85ebca6b);
    this.#hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35) ^ (hash >>> 16);
  }
}

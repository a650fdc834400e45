import { ByteSpan } from "@corosync/codec";
import { cpgNameAt } from "../protocol/cpg-name.ts";
import { joinlistEntry, joinlistEntryAt, joinlistLength } from "../protocol/ring-messages.ts";

/** The limit per synchronization on joinlist entries, and also on recorded leaves. */
const MAX_ENTRIES = 100_000;

/** Decodes names for use in keys. Unlike UTF-8, this encoding never maps different bytes to the same text. */
const latin1 = new TextDecoder("latin1");

/** Receives one joinlist entry, whose `cpg_name` is at offset `nameAt` of the message. */
export type TakeEntry = (nodeId: number, pid: number, message: ByteSpan, nameAt: number) => void;

/**
 * The joinlists of one synchronization, stored undecoded. With a thousand processes in the cluster, creating an object
 * for each entry would dominate the cost of a synchronization.
 */
export class Joinlists {
  #messages: { readonly nodeId: number; readonly message: ByteSpan }[] = [];
  /** The processes that left during this synchronization, by `keyOf`. */
  readonly #departed = new Set<string>();
  #length = 0;

  /** The number of stored entries. */
  get length(): number {
    return this.#length;
  }

  /** Stores a copy of a joinlist. Returns false if there is no room. @throws CodecError when it is malformed */
  add(nodeId: number, message: ByteSpan): boolean {
    const entries = joinlistLength(message);
    if (this.#length + entries > MAX_ENTRIES) return false;
    this.#length += entries;
    if (entries > 0) {
      const usedBytes = message.copy(0, joinlistEntryAt(entries));
      this.#messages.push({ nodeId, message: new ByteSpan(usedBytes) });
    }
    return true;
  }

  /**
   * Excludes a process that has left in the meantime. Nothing is recorded while no entries are stored, as between
   * synchronizations. Leaves beyond the limit are ignored; the next synchronization removes their processes.
   */
  drop(nodeId: number, pid: number, name: Uint8Array): void {
    if (this.#length > 0 && this.#departed.size < MAX_ENTRIES) this.#departed.add(keyOf(nodeId, pid, name));
  }

  clear(): void {
    this.#messages = [];
    this.#departed.clear();
    this.#length = 0;
  }

  /** Calls `take` for each entry from another node, the latest first (spec services-cpg-sam 4.6). */
  forEachLatestFirst(ownNodeId: number, take: TakeEntry): void {
    for (const { nodeId, message } of this.#messages.toReversed()) {
      if (nodeId === ownNodeId) continue;
      for (let i = joinlistLength(message) - 1; i >= 0; i--) {
        const at = joinlistEntryAt(i);
        const pid = message.u32(at + joinlistEntry.at.pid);
        const nameAt = at + joinlistEntry.at.name;
        if (this.#departed.size === 0 || !this.#hasDeparted(nodeId, pid, message, nameAt))
          take(nodeId, pid, message, nameAt);
      }
    }
  }

  #hasDeparted(nodeId: number, pid: number, message: ByteSpan, nameAt: number): boolean {
    return this.#departed.has(keyOf(nodeId, pid, cpgNameAt(message, nameAt)));
  }
}

function keyOf(nodeId: number, pid: number, name: Uint8Array): string {
  return `${nodeId}/${pid}/${latin1.decode(name)}`;
}

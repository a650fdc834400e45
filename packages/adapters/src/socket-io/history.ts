/**
 * What connection state recovery needs: the recent broadcasts and the sessions of disconnected clients. Each server
 * numbers these messages, and all servers keep them in the order of the ring.
 *
 * A server sends its own broadcasts to its clients before the ring has ordered them. So a client's offset has two
 * positions: the last message that its server had from the ring, and the last one that this server had sent itself.
 */
import type { Command, Selection, Session } from "./messages.ts";

/** What an entry takes beside its message. */
const ENTRY_OVERHEAD_BYTES = 512;

/** A message's sender and number. Numbers begin at 1. */
export interface Position {
  readonly server: number;
  readonly sequence: number;
}

/** A numbered message. */
export interface Numbered extends Position {
  readonly namespace: string;
  readonly command: Command;
}

interface Entry extends Numbered {
  readonly bytes: number;
  readonly timeMs: number;
}

/** One server's copy of the history. */
export class History {
  readonly #server: number;
  readonly #maxBytes: number;
  /** The last number from each server of the group. */
  readonly #sequences = new Map<number, number>();
  /** This server's messages that the ring has not ordered yet. */
  readonly #unordered = new Map<number, Entry>();
  readonly #entries: Entry[] = [];
  #bytes = 0;
  #ordered: Position;
  #sent: Position;

  constructor(server: number, maxBytes: number) {
    this.#server = server;
    this.#maxBytes = maxBytes;
    this.#ordered = this.#sent = { server, sequence: 0 };
  }

  /** The offset of a client that has all that this server has sent to its clients. */
  get offset(): string {
    return offsetOf(this.#ordered, this.#sent);
  }

  /** The number of this server's last message. */
  get lastSequence(): number {
    return this.#sent.sequence;
  }

  /** Whether the ring has yet to deliver a message of this server. */
  get hasUnordered(): boolean {
    return this.#unordered.size > 0;
  }

  sent(message: Numbered, timeMs: number): void {
    this.#sent = message;
    this.#unordered.set(message.sequence, { ...message, bytes: 0, timeMs });
  }

  /** A message of this server will not be ordered. The next one shows the gap to all servers. */
  dropped(sequence: number): void {
    this.#unordered.delete(sequence);
    this.clear();
  }

  /** This server has lost its node, and with it the messages that were on their way. */
  disconnected(): void {
    this.#unordered.clear();
    this.clear();
  }

  /** Messages may be missing, so no earlier offset can be served. */
  clear(): void {
    this.#forget(this.#entries.length);
  }

  left(server: number): void {
    this.#sequences.delete(server);
  }

  ordered(message: Numbered, bytes: number, timeMs: number): void {
    const { server, sequence } = message;
    // After a partition or an overload, a client from before it cannot be given all that it has missed.
    if (sequence !== (this.#sequences.get(server) ?? 0) + 1) this.clear();
    this.#sequences.set(server, sequence);
    if (server === this.#server) this.#unordered.delete(sequence);
    this.#ordered = message;
    this.#append({ ...message, bytes, timeMs });
  }

  /** Returns the session of a client that was disconnected at `sinceMs` or later, unless it has been restored. */
  session(namespace: string, pid: string, sinceMs: number): Session | null {
    const isAbout = (entry: Entry) =>
      entry.namespace === namespace && "pid" in entry.command && entry.command.pid === pid;
    const entry = [...this.#unordered.values()].findLast(isAbout) ?? this.#entries.findLast(isAbout);
    return entry?.command.kind === "session" && entry.timeMs >= sinceMs ? entry.command : null;
  }

  /** Returns the events for these rooms after an offset, each with its own; null if some may be missing. */
  missed(namespace: string, rooms: readonly string[], offset: string): unknown[][] | null {
    const [ordered, sent] = positionsOf(offset);
    const index = this.#entries.findIndex(
      ({ server, sequence }) => server === ordered.server && sequence === ordered.sequence,
    );
    if (index === -1) return null;
    const events: unknown[][] = [];
    const add = (message: Numbered, ...positions: [Position, Position]) => {
      const { server, sequence, command } = message;
      if (message.namespace !== namespace || command.kind !== "broadcast") return;
      if (server === sent.server && sequence <= sent.sequence) return;
      if (selects(command.sockets, rooms)) events.push([...command.data, offsetOf(...positions)]);
    };
    for (const entry of this.#entries.slice(index + 1)) add(entry, entry, sent);
    for (const message of this.#unordered.values()) add(message, this.#ordered, message);
    return events;
  }

  #append(entry: Entry): void {
    this.#entries.push(entry);
    this.#bytes += entry.bytes + ENTRY_OVERHEAD_BYTES;
    // Removing one entry at a time would move all others for each message.
    while (this.#bytes > this.#maxBytes) this.#forget(Math.ceil(this.#entries.length / 16));
  }

  #forget(count: number): void {
    for (const { bytes } of this.#entries.splice(0, count)) this.#bytes -= bytes + ENTRY_OVERHEAD_BYTES;
  }
}

function offsetOf(...positions: [ordered: Position, sent: Position]): string {
  return positions.map(({ server, sequence }) => `${server.toString(36)}.${sequence.toString(36)}`).join(".");
}

/** The offset comes from a client. A part that is not a number matches no message. */
function positionsOf(offset: string): [ordered: Position, sent: Position] {
  const parts = offset.split(".", 4);
  const at = (index: number) => Number.parseInt(parts[index] ?? "", 36);
  return [
    { server: at(0), sequence: at(1) },
    { server: at(2), sequence: at(3) },
  ];
}

function selects({ rooms, except }: Selection, joined: readonly string[]): boolean {
  const isIn = (room: string) => joined.includes(room);
  return (rooms.length === 0 || rooms.some(isIn)) && !except.some(isIn);
}

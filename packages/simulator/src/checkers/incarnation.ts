import type { RingId } from "@corosync/totem";
import type { TotemObservation } from "@corosync/totem/internal";
import { RecentHashes } from "./recent-hashes.ts";
import { COMMIT } from "./wire-format.ts";

/** The number of messages remembered for each ring, which is more than the ring itself can hold. */
const MESSAGES_MAX = 100_000;
/** The number of packets remembered for each ring, which is more than the window of 16384. */
const PACKETS_MAX = 32_768;
/** The number of rings remembered for each incarnation. */
const PATH_MAX = 500;

/** The internal state of a node's ring that the checks inspect. */
export interface RingState {
  readonly state: string;
  readonly counters: { readonly assembly_dropped: number };
  readonly observation: Pick<
    TotemObservation,
    "ring" | "aru" | "freedTo" | "safeSeq" | "undeliveredOldPackets" | "sizes"
  >;
}

/** One incarnation of a node, from its start to its end, as the checkers know it. */
export class Incarnation {
  /** `3` for the first incarnation of node 3, `3'2` for the second. */
  readonly name: string;
  alive = true;
  /** The ring that it entered COMMIT for last. */
  committing: RingInstance | null = null;
  /** The ring's internal state, or null if only a trace is checked. */
  ringState: RingState | null = null;
  /** The value of `freedTo` at the last check. */
  checkedFreedTo = -1;
  /** Messages that are multicast now go to the queue of the synchronization (spec totem 10.5). */
  synchronizing = true;
  /** The messages that were multicast but have not been sent on a ring yet, by number. */
  readonly unsent = new Map<number, SentMessage>();
  /** The ring of the last regular configuration. */
  ring: RingInstance | null = null;
  readonly #path: RingInstance[] = [];

  constructor(
    readonly nodeId: number,
    readonly number: number,
  ) {
    this.name = number === 1 ? `${nodeId}` : `${nodeId}'${number}`;
  }

  installed(ring: RingInstance): void {
    this.ring = ring;
    this.#path.push(ring);
    if (this.#path.length > PATH_MAX) this.#path.shift();
  }

  /** Returns the rings from `from` to `to`, or null if either is not among the incarnation's remembered rings. */
  between(from: RingInstance, to: RingInstance): readonly RingInstance[] | null {
    const start = this.#path.lastIndexOf(from);
    const end = this.#path.lastIndexOf(to);
    return start < 0 || end < start ? null : this.#path.slice(start, end + 1);
  }

  /** The latest ring of that name. */
  ringNamed(name: string): RingInstance | null {
    return this.#path.findLast((ring) => ring.ringName === name) ?? null;
  }
}

/** One ring. Two rings can have the same id if a representative made the second one in a later incarnation. */
export class RingInstance {
  /** `1.59`; `1.59/2` when its name was used before. */
  readonly name: string;
  readonly representative: number;
  /** Incarnations that entered COMMIT for it. */
  readonly committed = new Set<Incarnation>();
  /** For each incarnation that installed it: the ring that it came from, and its transitional configuration. */
  readonly previousRings = new Map<number, { ring: RingInstance | null; together: readonly number[] }>();
  /** The members in the order in which the token goes round, as in its commit token. */
  members: readonly number[] | null = null;
  /**
   * Whether another ring of the same id still existed when this one was made. That happens only if a
   * representative has lost its ring sequence (spec totem 4.1). Its members cannot tell the packets of the
   * two rings apart, so nothing is promised.
   */
  ambiguous = false;
  /** Hashes of its packets by sequence. */
  readonly packets = new RecentHashes(PACKETS_MAX);
  readonly token = new RingToken();
  lastSeq: number | null = null;
  readonly #messages: OrderedMessage[] = [];
  #firstIndex = 0;

  constructor(
    readonly ringName: string,
    readonly sequence: number,
    readonly founder: Incarnation,
    number: number,
  ) {
    this.representative = Number.parseInt(ringName, 10);
    this.name = number === 1 ? ringName : `${ringName}/${number}`;
  }

  /** Reads the members from the ring's commit token when it is first sent. */
  formed(view: DataView): void {
    if (this.members !== null) return;
    const count = view.getInt32(COMMIT.countAt, true);
    this.members = Array.from({ length: count }, (_, i) => view.getUint32(COMMIT.membersAt + 4 * i, true));
  }

  /** Index that the next message gets. */
  get end(): number {
    return this.#firstIndex + this.#messages.length;
  }

  /** Returns the message at an index, or null if it does not exist or is no longer remembered. */
  message(index: number): OrderedMessage | null {
    return this.#messages[index - this.#firstIndex] ?? null;
  }

  append(message: OrderedMessage): void {
    this.#messages.push(message);
    if (this.#messages.length < 2 * MESSAGES_MAX) return;
    this.#messages.splice(0, MESSAGES_MAX);
    this.#firstIndex += MESSAGES_MAX;
  }

  packet(seq: number, hash: number): void {
    this.packets.set(seq, hash);
    this.lastSeq = seq;
  }
}

/** A message as its sender handed it to the ring. */
export interface SentMessage {
  /** Counts the messages of one incarnation. */
  readonly number: number;
  /** The hash of all its bytes. */
  readonly hash: number;
  /** Whether the message is in the queue of the synchronization. */
  readonly synchronizing: boolean;
  /** The position of the last message that the sender had delivered before it sent this one. */
  readonly cause: Position | null;
  /** The process that multicast it and its number there, `node/pid:number`; null for messages of engines. */
  readonly client: string | null;
}

/** A position in the order of all messages of all rings. */
export interface Position {
  readonly ring: RingInstance;
  /** The index within the ring, from 0. */
  readonly index: number;
}

/**
 * A message that has been sent on a ring. Its last packet determines its position in the order. The cause is omitted,
 * because otherwise each message would keep all earlier ones in memory.
 */
export interface OrderedMessage extends Position, Pick<SentMessage, "number" | "client"> {
  readonly sender: Incarnation;
  /** Sequence of the packet that completed it. */
  readonly seq: number;
}

/** The number of tokens remembered for each ring, in order to recognize late copies. */
const TOKENS_MAX = 512;

/** The share of one node in the sums that a token carries (spec totem 10.1). */
export class TokenShare {
  /** Packets sent since its last token, and in the visit before it. */
  visit = 0;
  lastVisit = 0;
  backlog = 0;
}

/** Facts known about one ring's token. */
export class RingToken {
  /** Hash of each token by its token sequence. */
  readonly hashes = new RecentHashes(TOKENS_MAX);
  lastTokenSeq: number | null = null;
  /** How often each token of the last rotation was sent, by its token sequence modulo the ring's size. */
  readonly copies: number[] = [];
  /** The position in the ring of the node that sent the last token. */
  position = 0;
  target = 0;
  fcc = 0;
  backlog = 0;
  aru: number | null = null;
  aruAddr = 0;
  /** The shares, indexed by node id. */
  readonly #shares: TokenShare[] = [];

  shareOf(nodeId: number): TokenShare {
    let share = this.#shares[nodeId];
    if (share === undefined) {
      share = new TokenShare();
      this.#shares[nodeId] = share;
    }
    return share;
  }
}

/** The number of rings that are remembered. */
const RINGS_MAX = 400;

/** The rings of a run. Rings with the same id are distinguished by the incarnation that founded them. */
export class RingInstances {
  readonly #latest = new Map<string, RingInstance>();
  readonly #numbers = new Map<string, number>();
  /** The number of rings whose id was still in use when they were created. */
  ambiguous = 0;

  /** @param incarnations returns the incarnations that may still be in a ring */
  constructor(readonly incarnations: () => Iterable<Incarnation>) {}

  /** Records that an incarnation enters COMMIT for a ring. The ring is created when its representative does so. */
  committed(incarnation: Incarnation, { representative, sequence }: RingId): RingInstance {
    const name = `${representative}.${sequence}`;
    let ring = this.#latest.get(name);
    if (ring === undefined || (representative === incarnation.nodeId && ring.founder !== incarnation))
      ring = this.#make(name, sequence, incarnation);
    ring.committed.add(incarnation);
    incarnation.committing = ring;
    return ring;
  }

  #make(name: string, sequence: number, founder: Incarnation): RingInstance {
    const number = (this.#numbers.get(name) ?? 0) + 1;
    this.#numbers.set(name, number);
    const ring = new RingInstance(name, sequence, founder, number);
    for (const incarnation of this.incarnations()) {
      if (incarnation === founder || !incarnation.alive) continue;
      for (const held of [incarnation.ring, incarnation.committing]) {
        if (held?.ringName !== name) continue;
        held.ambiguous = true;
        if (!ring.ambiguous) this.ambiguous++;
        ring.ambiguous = true;
      }
    }
    this.#latest.delete(name);
    this.#latest.set(name, ring);
    if (this.#latest.size > RINGS_MAX) this.#latest.delete(this.#latest.keys().next().value!);
    return ring;
  }
}

export function describeMessage(message: OrderedMessage): string {
  const { sender, number, ring, seq, client } = message;
  return `message ${number} of node ${sender.name}${client === null ? "" : ` (${client})`}, packet ${seq} of ring ${ring.name}`;
}

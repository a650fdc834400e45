import type { RingId } from "@corosync/totem";
import type { TotemSizes } from "@corosync/totem/internal";
import type { Incarnation, RingInstance } from "./incarnation.ts";
import { Violation } from "./violation.ts";
import { before } from "./wire-format.ts";

/** The limits on the ring's queues (spec totem 3.2, 3.3, 14.6) and on its lists of nodes. */
const SIZE_BOUNDS: { readonly [Size in keyof TotemSizes]: number } = {
  regularSlots: 16_384,
  recoverySlots: 16_384,
  oversizePackets: 0,
  recoveryQueue: 16_384,
  nodes: 384,
  callbacks: 64,
  normalQueueBytes: 4 * 1024 * 1024,
  transitionalQueueBytes: 4 * 1024 * 1024,
  normalAssemblies: 384,
  transitionalAssemblies: 384,
  assemblyBytes: 1_048_576 + 65_536,
};

const SIZE_NAMES = Object.keys(SIZE_BOUNDS) as (keyof TotemSizes)[];

const STEPS_MAX = 400;

/**
 * Inspects the rings through `Totem.observe`. W3: a packet is freed only when all members have it. W5:
 * nodes that enter a ring together hold the same packets of their old one. Every queue keeps its bound.
 */
export class RingStateChecker {
  readonly #undelivered = new Map<string, { incarnation: Incarnation; seqs: string }>();

  /** Checks W3 whenever an incarnation passes the token on. */
  tokenPassed(incarnation: Incarnation, incarnations: Iterable<Incarnation>): void {
    const { ringState, ring } = incarnation;
    if (ringState === null || ring === null || ring.ambiguous || ringState.state !== "operational") return;
    const { freedTo, ring: own } = ringState.observation;
    if (incarnation.checkedFreedTo === freedTo) return;
    incarnation.checkedFreedTo = freedTo;
    for (const other of incarnations) {
      if (other === incarnation || !other.alive || other.ringState === null) continue;
      const { ring: theirs, aru } = other.ringState.observation;
      if (same(own, theirs) && before(aru, freedTo))
        throw new Violation(
          "W3",
          `node ${incarnation.name} frees packet ${freedTo} of ring ${ring.name}, node ${other.name} has up to ${aru}`,
        );
    }
  }

  /** Checks W5 at the transitional configuration between `incarnation.ring` and `to`. */
  transitional(incarnation: Incarnation, to: RingInstance | null): void {
    const from = incarnation.ring;
    if (incarnation.ringState === null || from === null || to === null || from.ambiguous || to.ambiguous)
      return;
    const seqs = incarnation.ringState.observation.undeliveredOldPackets().join(" ");
    const key = `${from.name}>${to.name}`;
    const known = this.#undelivered.get(key);
    if (known === undefined) {
      this.#undelivered.set(key, { incarnation, seqs });
      if (this.#undelivered.size > STEPS_MAX)
        this.#undelivered.delete(this.#undelivered.keys().next().value!);
    } else if (known.seqs !== seqs)
      throw new Violation(
        "W5",
        `from ring ${from.name} to ${to.name} node ${known.incarnation.name} holds ${known.seqs || "nothing"}, node ${incarnation.name} ${seqs || "nothing"}`,
      );
  }

  /** Checks that every queue and list of the ring is within its bound. */
  checkSizes(incarnation: Incarnation): void {
    if (incarnation.ringState === null) return;
    const { sizes } = incarnation.ringState.observation;
    for (let i = 0; i < SIZE_NAMES.length; i++) {
      const name = SIZE_NAMES[i]!;
      const size = sizes[name];
      const bound = SIZE_BOUNDS[name];
      if (size > bound)
        throw new Violation("memory", `node ${incarnation.name}: ${name} is ${size}, the bound is ${bound}`);
    }
  }

  /** Checks that the queues are empty when the cluster is quiescent. */
  checkDrained(incarnation: Incarnation): void {
    if (incarnation.ringState === null) return;
    const { sizes } = incarnation.ringState.observation;
    for (const name of [
      "normalQueueBytes",
      "transitionalQueueBytes",
      "recoveryQueue",
      "assemblyBytes",
    ] as const)
      if (sizes[name] > 0)
        throw new Violation("L1", `node ${incarnation.name} when quiescent: ${name} is ${sizes[name]}`);
  }
}

function same(a: RingId, b: RingId): boolean {
  return a.representative === b.representative && a.sequence === b.sequence;
}

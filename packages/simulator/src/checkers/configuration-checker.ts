import type { ConfigurationChange } from "@corosync/totem/internal";
import type { Incarnation, RingInstance } from "./incarnation.ts";
import { Violation } from "./violation.ts";

/**
 * Checks the configurations of one incarnation. C1: transitional and regular ones alternate. C2: they are well formed.
 * C3: a ring has the same members everywhere. C4: ring sequences grow, also across incarnations if the disk keeps them.
 * C5: a transitional configuration holds exactly the nodes that come from the same ring. C6: a ring is installed only
 * if all its members entered COMMIT for it.
 */
export class ConfigurationChecker {
  #sequence: number;
  #members: readonly number[] = [];
  #transitional: ConfigurationChange | null = null;
  #first = true;

  /** @param storedSequence ring sequence that the incarnation found on its disk */
  constructor(
    readonly incarnation: Incarnation,
    storedSequence: number,
  ) {
    this.#sequence = storedSequence;
  }

  /** The members of the transitional configuration while it lasts, otherwise null. */
  get transitionalMembers(): readonly number[] | null {
    return this.#transitional?.members ?? null;
  }

  /** Members of the last regular configuration. */
  get members(): readonly number[] {
    return this.#members;
  }

  transitional(change: ConfigurationChange): void {
    const { members, left, joined, ringId } = change;
    if (this.#transitional !== null) this.#fail("C1", "two transitional configurations in a row");
    if (ringId.sequence <= this.#sequence)
      this.#fail("C4", `ring sequence ${ringId.sequence} does not exceed ${this.#sequence}`);
    this.#sequence = ringId.sequence;
    if (members.some((id) => !this.#members.includes(id)))
      this.#fail("C2", `transitional ${members} is not a subset of ${this.#members}`);
    if (members.includes(this.incarnation.nodeId) === this.#first)
      this.#fail(
        "C2",
        `transitional ${members} ${this.#first ? "is not empty after a start" : "lacks the node itself"}`,
      );
    this.#ascending(members);
    this.#same("left", left, without(this.#members, members));
    this.#same("joined", joined, []);
    this.#transitional = change;
    this.#first = false;
  }

  /** @param ring the ring for which the incarnation last entered COMMIT */
  regular(change: ConfigurationChange, ring: RingInstance | null): RingInstance {
    const { members, left, joined, ringId } = change;
    const name = `${ringId.representative}.${ringId.sequence}`;
    const before = this.#transitional;
    if (before === null || `${before.ringId.representative}.${before.ringId.sequence}` !== name)
      throw this.#violation("C1", `regular configuration ${name} without its transitional`);
    if (!members.includes(this.incarnation.nodeId)) this.#fail("C2", `ring ${members} lacks the node itself`);
    this.#ascending(members);
    if (before.members.some((id) => !members.includes(id)))
      this.#fail("C2", `transitional ${before.members} is not a subset of ring ${members}`);
    this.#same("joined", joined, without(members, before.members));
    this.#same("left", left, []);
    if (members[0] !== ringId.representative)
      this.#fail("C3", `representative ${ringId.representative} is not the lowest of ${members}`);
    if (ring === null || ring.ringName !== name)
      throw this.#violation("C6", `ring ${name} installed, COMMIT was entered for ${ring?.name}`);
    ring.members ??= members;
    if (!ring.ambiguous) {
      if (ring.members.join() !== members.join())
        this.#fail("C3", `ring ${name} is ${members} here and ${ring.members} elsewhere`);
      const entered = new Set([...ring.committed].map(({ nodeId }) => nodeId));
      const missing = members.filter((id) => !entered.has(id));
      if (missing.length > 0) this.#fail("C6", `ring ${name} installed, ${missing} did not enter COMMIT`);
      this.#checkPreviousRings(ring, before.members);
    }
    this.#transitional = null;
    this.#members = members;
    return ring;
  }

  /** Checks C5 against each node that has already installed the ring. */
  #checkPreviousRings(ring: RingInstance, together: readonly number[]): void {
    const previous = this.incarnation.ring;
    for (const [nodeId, other] of ring.previousRings) {
      const same = previous !== null && other.ring === previous && !previous.ambiguous;
      if (previous?.ambiguous || other.ring?.ambiguous) continue;
      const text = `comes from ring ${previous?.name} to ${ring.name} with ${together}, ${nodeId} from ${other.ring?.name}`;
      if (together.includes(nodeId) !== same) this.#fail("C5", text);
      if (same && other.together.join() !== together.join())
        this.#fail("C5", `${text} with ${other.together}`);
    }
    ring.previousRings.set(this.incarnation.nodeId, { ring: previous, together });
  }

  #ascending(members: readonly number[]): void {
    if (members.some((id, i) => i > 0 && members[i - 1]! >= id))
      this.#fail("C2", `members ${members} are not in ascending order`);
  }

  #same(what: string, one: readonly number[], other: readonly number[]): void {
    const sorted = (list: readonly number[]) => [...list].sort((a, b) => a - b).join();
    if (sorted(one) !== sorted(other)) this.#fail("C2", `${what} is ${one}, should be ${other}`);
  }

  #violation(property: string, text: string): Violation {
    return new Violation(property, `node ${this.incarnation.name}: ${text}`);
  }

  #fail(property: string, text: string): never {
    throw this.#violation(property, text);
  }
}

function without(list: readonly number[], gone: readonly number[]): number[] {
  return list.filter((id) => !gone.includes(id));
}

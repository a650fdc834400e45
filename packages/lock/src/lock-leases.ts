import type { OutgoingMessage, ServiceHost } from "@corosync/engine";
import { nodeKey } from "@corosync/icmap";
import { OPEN_KEY } from "./lock-majority.ts";
import { CLAIMS_MAX, MESSAGE, type Message } from "./protocol.ts";

/** The time to exclude a silent node if the map has no timeouts: a little more than the defaults for three nodes. */
const EXCLUSION_MS = 8500;
/** Longer than any lease, and the most that a message can say. */
const ALWAYS_MS = 2 ** 32 - 1;

/** One grant of a lock. */
interface Grant {
  readonly name: string;
  readonly token: bigint;
}

/** Returns the default length of a lease, in ms. It outlasts the time for which a silent node stalls the ring. */
function defaultLeaseMs({ map }: ServiceHost): number {
  const read = (key: string) => map.number(`runtime.config.totem.${key}`, "u32") ?? 0;
  const exclusionMs = map.number("totem.failure_timeout", "u32") || read("token") + read("consensus");
  return Math.ceil(1.5 * (exclusionMs || EXCLUSION_MS) + 1000);
}

/**
 * The leases that may still last, as far as this node knows. Each ring that grants locks has a node in common with the
 * one before, and the members of a new ring tell each other what they know, so every member knows all leases. Where the
 * common node may not run the service, or a ring is forced, the table calls `forget`.
 */
export class LeaseTable {
  /** The members of the ring. */
  members: readonly number[] = [];
  /** The members that run the lock service, and so confirm renewals. */
  confirmers: readonly number[] = [];
  /** For each node, when the last lease of its programs ends. */
  readonly #nodes = new Map<number, number>();
  /** By the name of a lock, the lease of a holder that may not know that it has lost it. Token 0 stands for several. */
  readonly #former = new Map<string, Readonly<{ token: bigint; endMs: number }>>();
  /** Leases that were confirmed before this time may have been forgotten. */
  #knownSinceMs: number;
  #longestMs = 0;

  constructor(
    readonly host: ServiceHost,
    readonly configuredMs: number | undefined,
  ) {
    this.#knownSinceMs = host.nowMs();
  }

  /** The length of the leases that this node confirms. */
  get ownMs(): number {
    return this.configuredMs ?? defaultLeaseMs(this.host);
  }

  leftMs(nodeId: number): number {
    return this.#until(this.#nodes.get(nodeId));
  }

  /** For how long another holder of the lock may still have a lease. */
  waitMs({ name, token }: Grant): number {
    const former = this.#former.get(name);
    const formerMs = former?.token === token ? 0 : this.#until(former?.endMs);
    return Math.max(formerMs, this.#until(this.#knownSinceMs + this.#longestMs));
  }

  extend(nodeId: number, durationMs: number): void {
    this.#nodes.set(nodeId, this.host.nowMs() + Math.max(durationMs, this.leftMs(nodeId)));
  }

  /** Keeps others from a lock that its holder has not released. Later renewals of that holder do not prolong this. */
  reserve({ name, token, leftMs }: Message<"lease">): void {
    if (leftMs === 0) return;
    if (this.#former.size >= CLAIMS_MAX) {
      // There is no room for this lease.
      this.forget();
      return;
    }
    const known = this.#former.get(name);
    const knownMs = this.#until(known?.endMs);
    const isOnlyHolder = knownMs === 0 || known!.token === token;
    const endMs = this.host.nowMs() + Math.max(leftMs, knownMs);
    this.#former.set(name, { token: isOnlyHolder ? token : 0n, endMs });
  }

  /** Makes all locks wait for one lease from now, because a lease may last that this node does not know. */
  forget(): void {
    this.#knownSinceMs = this.host.nowMs();
  }

  released({ name, token }: Grant): void {
    if (token !== 0n && this.#former.get(name)?.token === token) this.#former.delete(name);
  }

  /** Returns the messages that pass the leases of former holders on to the members of a new ring. */
  report(): OutgoingMessage[] {
    for (const nodeId of this.#nodes.keys()) if (this.leftMs(nodeId) === 0) this.#nodes.delete(nodeId);
    for (const [name, { endMs }] of this.#former) if (this.#until(endMs) === 0) this.#former.delete(name);
    return [...this.#former].map(([name, { token, endMs }]) => ({
      fn: MESSAGE.lease.id,
      message: () => MESSAGE.lease.encode({ name, token, leftMs: this.#until(endMs) }),
    }));
  }

  get knownForMs(): number {
    return Math.min(Math.floor(this.host.nowMs() - this.#knownSinceMs), ALWAYS_MS);
  }

  /** Takes over what the members of a new ring may have forgotten. It does not matter if no holder can be away. */
  merge(states: readonly Pick<Message<"state">, "isIntact" | "knownForMs" | "leaseMs">[]): void {
    const intact = states.filter(({ isIntact }) => isIntact);
    const knownMs = (intact.length > 0 ? intact : states).map(({ knownForMs }) => knownForMs);
    this.#knownSinceMs = this.host.nowMs() - Math.min(ALWAYS_MS, ...(this.hasAllNodes() ? [] : knownMs));
    this.#longestMs = Math.max(...states.map(({ leaseMs }) => leaseMs));
  }

  #until(endMs = Number.NEGATIVE_INFINITY): number {
    return Math.min(Math.max(0, Math.ceil(endMs - this.host.nowMs())), ALWAYS_MS);
  }

  hasAllNodes(): boolean {
    const { map } = this.host;
    for (let at = 0; ; at++) {
      const nodeId = map.number(nodeKey(at, "nodeid"), "u32");
      // Any node may be away if there is no nodelist, if a listed node has no id, or if unlisted nodes can join.
      if (nodeId === undefined) return at > 0 && !map.has(nodeKey(at, "ring0_addr")) && !map.has(OPEN_KEY);
      if (!this.members.includes(nodeId)) return false;
    }
  }
}

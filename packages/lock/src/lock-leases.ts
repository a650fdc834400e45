import { nodeKey } from "@corosync/icmap";
import type { ServiceHost } from "@corosync/service";
import { CLAIMS_MAX, keyOf } from "./lock-table.ts";
import type { LockMessage } from "./protocol.ts";

/** The time to exclude a silent node if the map has no timeouts: a little more than the defaults for three nodes. */
const EXCLUSION_MS = 8500;

/**
 * Returns the length of a lease without `lease_timeout`, in ms. It must outlast the time for which the ring stands still
 * when another node falls silent.
 */
export function defaultLeaseMs({ map }: ServiceHost): number {
  const read = (key: string) => map.number(`runtime.config.totem.${key}`, "u32") ?? 0;
  const exclusionMs = map.number("totem.failure_timeout", "u32") || read("token") + read("consensus");
  return Math.ceil(1.5 * (exclusionMs || EXCLUSION_MS) + 1000);
}

/**
 * The leases that this node has confirmed. It confirms no other holder of a lock until the lease is released or has run
 * out. Any two quorate rings have a node in common, so two leases cannot overlap, however long a holder's engine hangs.
 */
export class LeaseTable {
  /** By the name of the lock, in the order of the last renewals. */
  readonly #leases = new Map<string, Readonly<{ holder: string; token: bigint; endMs: number }>>();
  readonly #names = new Map<string, string>();
  readonly #startMs: number;

  constructor(readonly host: ServiceHost) {
    this.#startMs = host.nowMs();
  }

  /**
   * @param ownLeaseMs the length of the leases that this node grants
   * @returns 0 if the lease is confirmed, and else for how long another one may still last
   */
  renew(nodeId: number, renewal: LockMessage, members: readonly number[], ownLeaseMs: number): number {
    const { name, token, durationMs, flag } = renewal;
    const nowMs = this.host.nowMs();
    for (const [oldest, { endMs }] of this.#leases)
      if (endMs <= nowMs) this.#delete(oldest);
      else break;
    const known = this.#leases.get(name);
    if (known !== undefined && known.token !== token && known.endMs > nowMs)
      return Math.ceil(known.endMs - nowMs);
    if (known === undefined && this.#leases.size >= CLAIMS_MAX) return ownLeaseMs;
    // This node has forgotten what it confirmed before it started, and a holder may be on a node that is away.
    const forgottenMs = this.#startMs + ownLeaseMs - nowMs;
    if (flag === 1 && forgottenMs > 0 && !this.#hasAllNodes(members)) return Math.ceil(forgottenMs);
    const holder = keyOf(nodeId, renewal);
    this.#delete(name);
    this.#leases.set(name, { holder, token, endMs: nowMs + durationMs });
    this.#names.set(holder, name);
    return 0;
  }

  /** Ends the lease of a request that has been released. */
  end(nodeId: number, release: LockMessage): void {
    const name = this.#names.get(keyOf(nodeId, release));
    if (name !== undefined) this.#delete(name);
  }

  #delete(name: string): void {
    const holder = this.#leases.get(name)?.holder ?? "";
    // A node that has restarted uses the same numbers again.
    if (this.#names.get(holder) === name) this.#names.delete(holder);
    this.#leases.delete(name);
  }

  #hasAllNodes(members: readonly number[]): boolean {
    for (let at = 0; ; at++) {
      const nodeId = this.host.map.number(nodeKey(at, "nodeid"), "u32");
      // Without a nodelist, or with a listed node that has no id, any node may be away.
      if (nodeId === undefined) return at > 0 && !this.host.map.has(nodeKey(at, "ring0_addr"));
      if (!members.includes(nodeId)) return false;
    }
  }
}

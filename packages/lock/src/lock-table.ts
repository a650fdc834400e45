import { CodecError, invariantViolated } from "@corosync/codec";
import { nodeKey } from "@corosync/icmap";
import type { ServiceHost, SyncCallbacks, SyncStart } from "@corosync/service";
import { multicastAll, type OutgoingMessage } from "@corosync/service";
import { encode, type LockMessage, MESSAGE } from "./protocol.ts";

/** A lock request that the ring has delivered. */
export type Claim = LockMessage & { readonly nodeId: number };

/** The limit on claims in a ring, far above normal use. A claim beyond it is lost at once. */
export const CLAIMS_MAX = 100_000;
/** Both halves of a two_node cluster grant locks, so a token's low bits identify which side granted it. */
const SIDES = 64n;
/** This side and the next are reserved for the halves of a cluster of two nodes. */
const FIRST_HALF = 61;
export const keyOf = (nodeId: number, { client, number }: LockMessage) => `${nodeId}/${client}/${number}`;
const max = (a: bigint, b: bigint) => (a > b ? a : b);

/**
 * Returns the low bits of a ring's tokens. Node ids do not fit there, so each half of a cluster of two takes its rank
 * in the nodelist. Larger rings do not use the nodelist, because their members must agree even if their files differ.
 */
function sideOf(members: readonly number[], { map }: ServiceHost): number {
  const first = members[0]!;
  const [a, b, third] = [0, 1, 2].map((at) => map.number(nodeKey(at, "nodeid"), "u32"));
  if (members.length > 1 || a === undefined || b === undefined || third !== undefined)
    return first % FIRST_HALF;
  return first === Math.min(a, b) ? FIRST_HALF : FIRST_HALF + 1;
}

/**
 * The holder of each lock and the clients that wait for it. All members of a ring have the same table. When the ring
 * changes, the table is rebuilt from each member's report of its own clients.
 */
export class LockTable implements SyncCallbacks {
  /** Whether this node last announced that it is quorate. */
  announcedQuorate = false;
  /** The members of the ring. */
  members: readonly number[] = [];
  readonly #claims = new Map<string, Claim>();
  /** The queue of claims for each lock. Only the first claim can hold the lock. */
  readonly #queues = new Map<string, Set<Claim>>();
  /** The last ticket or token. */
  #counter = 0n;
  #lastToken = 0n;
  #granting = false;
  #ring = 0n;
  #side = 0n;
  /** The last ring in which this node could see locks granted. */
  #lastGrantingRing = 0n;
  /** The latest state that each member has sent in this ring. */
  readonly #states = new Map<number, LockMessage>();
  readonly #reported = new Map<string, Claim>();
  #unsent: OutgoingMessage[] = [];

  /** @param changed called when a claim gets its lock, or is lost and removed from the table */
  constructor(
    readonly engine: { readonly host: ServiceHost },
    readonly changed: (claim: Claim, event: "granted" | "lost") => void,
  ) {}

  queue(name: string): Set<Claim> {
    return this.#queues.get(name) ?? new Set();
  }

  /** Puts a claim at the end of its queue, and grants the lock if it is free. */
  acquired(nodeId: number, message: LockMessage): void {
    const key = keyOf(nodeId, message);
    if (message.name === "" || this.#claims.has(key))
      throw new CodecError(
        "lock acquire",
        "number",
        `claim ${key} for "${message.name}" already exists or has no name`,
      );
    const claim = { ...message, nodeId, ticket: ++this.#counter, token: 0n };
    this.#insert(claim);
    this.#grant(claim.name);
    if (this.#claims.size <= CLAIMS_MAX && (claim.token !== 0n || claim.flag !== 0)) return;
    this.released(nodeId, claim);
    this.changed(claim, "lost");
  }

  /** Removes a claim, if it exists, which may pass the lock to the next in the queue. */
  released(nodeId: number, message: LockMessage): void {
    const key = keyOf(nodeId, message);
    const claim = this.#claims.get(key);
    if (claim === undefined) return;
    this.#claims.delete(key);
    if (!this.queue(claim.name).delete(claim))
      invariantViolated(`claim ${key} is not in the queue of its lock`);
    if (this.queue(claim.name).size === 0) this.#queues.delete(claim.name);
    this.#grant(claim.name);
  }

  claimed(nodeId: number, claim: LockMessage): void {
    if (claim.name === "") throw new CodecError("lock claim", "name", "is empty");
    if (claim.ring !== this.#ring || this.#reported.size >= CLAIMS_MAX) return;
    this.#reported.set(keyOf(nodeId, claim), { ...claim, nodeId });
  }

  stated(nodeId: number, state: LockMessage): void {
    if (state.ring !== this.#ring) return;
    this.#states.set(nodeId, state);
    this.#counter = max(this.#counter, state.token / SIDES);
    if (!this.engine.host.synchronizing) this.decide();
  }

  /** The message in which this node reports its state. */
  state(): Uint8Array {
    this.announcedQuorate = this.engine.host.quorum.quorate;
    const flag = this.announcedQuorate ? 1 : 0;
    return encode({ ring: this.#ring, flag, ticket: this.#lastGrantingRing, token: this.#counter * SIDES });
  }

  /** Locks are held and granted while all members say that they are quorate. */
  decide(): void {
    this.#granting = this.members.every((nodeId) => this.#states.get(nodeId)?.flag === 1);
    if (this.#granting) this.#lastGrantingRing = this.#ring;
    else this.#rebuild([...this.#claims.values()], () => false);
    for (const name of this.#queues.keys()) this.#grant(name);
  }

  init({ members, ringId }: SyncStart): void {
    const ring = BigInt(ringId.sequence);
    this.#ring = ring;
    this.members = members;
    this.#side = BigInt(sideOf(members, this.engine.host));
    this.#states.clear();
    this.#reported.clear();
    // Ring sequences grow in steps of four, and every member writes them to disk before the ring forms.
    this.#counter = max(this.#counter, (ring / 4n) << 24n);
    const own = [...this.#claims.values()].filter(({ nodeId }) => nodeId === this.engine.host.nodeId);
    this.#unsent = own.map((claim) => ({ fn: MESSAGE.claim, message: () => encode({ ...claim, ring }) }));
    this.#unsent.push({ fn: MESSAGE.state, message: () => this.state() });
  }

  process(): boolean {
    return multicastAll(this.engine.host, this.#unsent);
  }

  /** Holders whose nodes missed the last ring that granted locks lose them, since others may hold them now. */
  activate(): void {
    const last = [...this.#states.values()].map(({ ticket }) => ticket).reduce(max, 0n);
    this.#rebuild([...this.#reported.values()], ({ nodeId }) => this.#states.get(nodeId)?.ticket === last);
  }

  abort(): void {}

  /** Rebuilds the table from these claims. Of a lock's `valid` holders, only the one with the highest token stays. */
  #rebuild(claims: Claim[], valid: (holder: Claim) => boolean): void {
    const before = [...this.#claims];
    this.#claims.clear();
    this.#queues.clear();
    claims.sort((a, b) => Number(b.token - a.token) || Number(a.ticket - b.ticket));
    for (const claim of claims)
      if (claim.token === 0n || (valid(claim) && !this.#queues.has(claim.name))) this.#insert(claim);
    for (const [key, claim] of before) if (!this.#claims.has(key)) this.changed(claim, "lost");
  }

  #insert(claim: Claim): void {
    const key = keyOf(claim.nodeId, claim);
    if (this.#claims.has(key)) invariantViolated(`claim ${key} is inserted twice`);
    if (claim.token !== 0n && this.#queues.has(claim.name))
      invariantViolated(`claim ${key} has token ${claim.token}, but is not the first in its queue`);
    this.#claims.set(key, claim);
    this.#queues.set(claim.name, this.queue(claim.name).add(claim));
  }

  #grant(name: string): void {
    // A message that is delivered before a new ring is synchronized may be known to this side alone.
    if (!this.#granting || this.engine.host.synchronizing) return;
    const [first] = this.queue(name);
    if (first === undefined || first.token !== 0n) return;
    first.token = ++this.#counter * SIDES + this.#side;
    if (first.token <= this.#lastToken)
      invariantViolated(`token ${first.token} is granted after ${this.#lastToken}`);
    this.#lastToken = first.token;
    this.changed(first, "granted");
  }
}

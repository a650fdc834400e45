import { CodecError } from "@corosync/codec";
import type { ServiceHost, SyncCallbacks, SyncStart } from "@corosync/engine";
import { multicastAll, type OutgoingMessage } from "@corosync/engine";
import { nodeKey } from "@corosync/icmap";
import { clockSteps, invariantViolated } from "@corosync/support";
import { ClaimQueue } from "./claim-queue.ts";
import { type Refusal, refusalOf } from "./lock-decision.ts";
import type { LeaseTable } from "./lock-leases.ts";
import type { Majority } from "./lock-majority.ts";
import { CLAIMS_MAX, type Claim, MESSAGE, type Message } from "./protocol.ts";

/** A token's low bits identify the ring that granted it, in case an administrator forces one while another is running. */
const SIDES = 64n;
/** This side and the next are reserved for the halves of a cluster of two nodes. */
const FIRST_HALF = 61;

/** The number of a token's bits that count the grants of one ring. */
const GRANT_BITS = 24n;

/** The table's view of its engine. */
interface TableOwner {
  readonly host: ServiceHost;
  readonly leases: LeaseTable;
  readonly majority: Majority;
  /** Called when a claim gets its lock, or is lost and removed from the table. */
  claimChanged(claim: Claim, event: "granted" | "lost"): void;
  /** Called before the first grant in a ring that may know nothing of the previous ring that granted locks. */
  grantsMissed(): void;
  /** Called after each decision on whether the ring grants locks. */
  decided(refusal: Refusal | null): void;
}

function keyOf(nodeId: number, { client, number }: { client: number; number: number }): string {
  return `${nodeId}/${client}/${number}`;
}

function max(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}

/**
 * Returns the low bits of a ring's tokens. Node ids do not fit there, so each half of a cluster of two takes its rank
 * in the nodelist. Larger rings do not use the nodelist, because their members must agree even if their files differ.
 */
function sideOf({ members, host: { map } }: LeaseTable): number {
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
  readonly #claims = new Map<string, Claim>();
  /** The queue of claims for each lock. Only the first claim can hold the lock. */
  readonly #queues = new Map<string, ClaimQueue>();
  /** The last position in a queue, or the high bits of the last token. */
  #counter = 0n;
  #lastToken = 0n;
  #granting = false;
  /** Whether all members of a ring that granted locks have stayed together, so that no other ring can have done so. */
  #isIntact = false;
  #ring = 0;
  /** The last ring in which this node could see locks granted. */
  #lastGrantingRing = 0;
  /** The latest state that each member has sent in this ring. */
  readonly #states = new Map<number, Message<"state">>();
  readonly #unreadable = new Set<number>();
  readonly #reported = new Map<string, Claim>();
  #unsent: OutgoingMessage[] = [];

  constructor(readonly engine: TableOwner) {}

  queue(name: string): ClaimQueue {
    return this.#queues.get(name) ?? new ClaimQueue();
  }

  /** Puts a claim at the end of its queue, and grants the lock if it is free. */
  acquired(nodeId: number, message: Message<"acquire">): void {
    const key = keyOf(nodeId, message);
    if (message.name === "" || this.#claims.has(key))
      throw new CodecError("lock acquire", "number", `claim ${key} already exists or has no name`);
    const claim = { ...message, nodeId, position: ++this.#counter, token: 0n };
    this.#insert(claim);
    this.#grant(claim.name);
    const mayStay = this.#claims.size <= CLAIMS_MAX && (claim.token !== 0n || claim.waits);
    if (mayStay) return;
    this.released(nodeId, claim);
    this.engine.claimChanged(claim, "lost");
  }

  /** Removes a claim, if it exists, which may pass the lock to the next in the queue. */
  released(nodeId: number, message: Message<"release">): void {
    this.engine.leases.released(message);
    const key = keyOf(nodeId, message);
    const claim = this.#claims.get(key);
    if (claim === undefined) return;
    this.#claims.delete(key);
    if (!this.queue(claim.name).delete(claim))
      invariantViolated(`claim ${key} is not in the queue of its lock`);
    if (this.queue(claim.name).size === 0) this.#queues.delete(claim.name);
    this.#grant(claim.name);
  }

  claimed(nodeId: number, { ring, leaseLeftMs, ...claim }: Message<"claim">): void {
    if (claim.name === "") throw new CodecError("lock claim", "name", "is empty");
    if (ring !== this.#ring || this.#reported.size >= CLAIMS_MAX) return;
    this.#reported.set(keyOf(nodeId, claim), { ...claim, nodeId });
    this.engine.leases.extend(nodeId, leaseLeftMs);
  }

  /** Returns false if the state does not belong to this ring. */
  stated(nodeId: number, state: Message<"state">): boolean {
    if (state.ring !== this.#ring || !this.engine.leases.members.includes(nodeId)) return false;
    this.#states.set(nodeId, state);
    this.#counter = max(this.#counter, state.highestToken / SIDES);
    if (!this.engine.host.synchronizing) this.decide();
    return true;
  }

  /** A member whose messages cannot be read may have holders, unlike a member that does not run the service. */
  unreadable(nodeId: number): void {
    if (this.engine.host.synchronizing) this.#unreadable.add(nodeId);
  }

  /** The message in which this node reports its state. */
  state(): Uint8Array {
    const { host, leases, majority } = this.engine;
    const { isForced, ofFormerLists } = majority;
    // A forced ring does not know the tokens of the absent nodes, whose ring sequence numbers are behind the clock.
    const lowestCounter = isForced ? BigInt(clockSteps(host.timeOfDayMs())) << GRANT_BITS : 0n;
    return MESSAGE.state.encode({
      ring: this.#ring,
      lastGrantingRing: this.#lastGrantingRing,
      highestToken: max(this.#counter, lowestCounter) * SIDES,
      isQuorate: host.quorum.quorate && majority.ofOwnList,
      isIntact: this.#isIntact,
      leaseMs: leases.ownMs,
      knownForMs: leases.knownForMs,
      majority: { isForced, ofFormerLists, voters: majority.voters ?? [] },
    });
  }

  /** Locks are held and granted while all members that run the service say that the ring has quorum and a majority. */
  decide(): void {
    const { majority } = this.engine;
    const facts = { states: this.#states, unreadable: this.#unreadable };
    const refusal = refusalOf(facts, majority);
    this.engine.decided(refusal);
    this.#granting = refusal === null;
    if (this.#granting) {
      if (!this.#isIntact && this.#mayHaveMissedGrants()) this.engine.grantsMissed();
      this.#lastGrantingRing = this.#ring;
      majority.remember([...this.#states.values()].map((state) => state.majority.voters));
    } else this.#rebuild([...this.#claims.values()], () => false);
    this.#isIntact = this.#granting;
    for (const name of this.#queues.keys()) this.#grant(name);
  }

  /**
   * Example: node 2 is a C daemon. Nodes 1 and 2 grant a lock, and then nodes 2 and 3 form a ring. Both rings are
   * majorities, but node 2 cannot tell node 3 about the lease.
   */
  #mayHaveMissedGrants(): boolean {
    const { leases, majority } = this.engine;
    const states = [...this.#states.values()];
    if (states.some((state) => state.majority.isForced)) return true;
    if (leases.hasAllNodes() || majority.overlapsEarlierRings(leases.confirmers)) return false;
    return !states.some(({ isIntact }) => isIntact);
  }

  /** The holders on nodes that have left keep their locks until their leases end. */
  remain(members: readonly number[]): void {
    if (this.engine.leases.members.some((nodeId) => !members.includes(nodeId))) this.#isIntact = false;
    for (const claim of this.#claims.values()) if (!members.includes(claim.nodeId)) this.#reserve(claim);
  }

  init(start: SyncStart): void {
    const { host, leases, majority } = this.engine;
    this.#ring = start.ringId.sequence;
    leases.members = start.members;
    majority.ringFormed(start);
    this.#states.clear();
    this.#unreadable.clear();
    this.#reported.clear();
    // Ring sequences grow in steps of four, and every member writes them to disk before the ring forms.
    this.#counter = max(this.#counter, (BigInt(this.#ring) / 4n) << GRANT_BITS);
    this.#unsent = leases.report();
    for (const claim of this.#claims.values()) {
      if (claim.nodeId !== host.nodeId) continue;
      const message = () =>
        MESSAGE.claim.encode({ ...claim, ring: this.#ring, leaseLeftMs: leases.leftMs(host.nodeId) });
      this.#unsent.push({ fn: MESSAGE.claim.id, message });
    }
    this.#unsent.push({ fn: MESSAGE.state.id, message: () => this.state() });
  }

  process(): boolean {
    return multicastAll(this.engine.host, this.#unsent);
  }

  /** Holders whose nodes missed the last ring that granted locks lose them, since others may hold them now. */
  activate(): void {
    const { leases, majority } = this.engine;
    const states = [...this.#states.values()];
    const lastGrantingRing = Math.max(0, ...states.map((state) => state.lastGrantingRing));
    if (lastGrantingRing > this.#lastGrantingRing) majority.remember([]);
    this.#lastGrantingRing = lastGrantingRing;
    leases.confirmers = [...this.#states.keys()];
    leases.merge(states);
    // A node that is shutting down can still be a member after it has unloaded the service.
    for (const claim of this.#claims.values()) if (!this.#states.has(claim.nodeId)) this.#reserve(claim);
    this.#rebuild(
      [...this.#reported.values()],
      ({ nodeId }) => this.#states.get(nodeId)?.lastGrantingRing === this.#lastGrantingRing,
    );
  }

  abort(): void {}

  /** Rebuilds the table from these claims. Of a lock's `valid` holders, only the one with the highest token stays. */
  #rebuild(claims: Claim[], valid: (holder: Claim) => boolean): void {
    const before = [...this.#claims];
    this.#claims.clear();
    this.#queues.clear();
    claims.sort((a, b) => Number(b.token - a.token) || Number(a.position - b.position));
    for (const claim of claims)
      if (claim.token === 0n || (valid(claim) && !this.#queues.has(claim.name))) this.#insert(claim);
      else this.#reserve(claim);
    for (const [key, claim] of before) if (!this.#claims.has(key)) this.engine.claimChanged(claim, "lost");
  }

  #reserve({ name, token, nodeId }: Claim): void {
    const { leases } = this.engine;
    if (token !== 0n) leases.reserve({ name, token, leftMs: leases.leftMs(nodeId) });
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
    const { first } = this.queue(name);
    if (first === undefined || first.token !== 0n) return;
    first.token = ++this.#counter * SIDES + BigInt(sideOf(this.engine.leases));
    if (first.token <= this.#lastToken)
      invariantViolated(`token ${first.token} is granted after ${this.#lastToken}`);
    this.#lastToken = first.token;
    this.engine.claimChanged(first, "granted");
  }
}

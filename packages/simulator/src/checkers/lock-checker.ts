import type { RingId } from "@corosync/totem";
import { Violation } from "./violation.ts";

/** The parts of a node that the checker inspects. */
export interface LockNode {
  readonly nodeId: number;
  readonly alive: boolean;
  readonly paused: boolean;
  readonly executive: { readonly synchronizing: boolean };
  readonly totem: { readonly state: string; readonly members: readonly number[]; readonly ringId: RingId };
}

/** A request for a lock by a process, as the checker follows it. */
export interface LockRequest {
  readonly node: LockNode;
  readonly name: string;
  /** Its position among the requests of its process. */
  readonly order: number;
  readonly process: number;
  token: bigint;
  /** The ring of its node when it was made. */
  readonly askedIn?: RingId;
  /** The lock, once it is granted. */
  lock?: { readonly held: boolean };
  state: "waiting" | "held" | "over";
}

/** The longest time that a message from an engine takes to its process, in virtual ms. */
export const NOTIFICATION_MS = 5;

/**
 * Checks what the lock service promises: leases that never overlap, one holder in a ring, none without a majority,
 * tokens that grow with each grant in the latest ring, and grants in the order of the requests.
 */
export class LockChecker {
  grants = 0;
  losses = 0;
  readonly #held = new Set<LockRequest>();
  readonly #waiting = new Set<LockRequest>();
  readonly #tokens = new Set<bigint>();
  /** The highest token of each lock so far, and the ring in which it was granted. */
  readonly #highest = new Map<string, { readonly token: bigint; readonly ringId: RingId }>();

  /** @param nodeCount the number of nodes, whose ids begin at 1 and which have one vote each */
  constructor(
    readonly nodes: () => readonly LockNode[],
    readonly nodeCount: number,
  ) {}

  /** The waiting and granted requests of living processes. */
  get open(): readonly LockRequest[] {
    return [...this.#waiting, ...this.#held].filter(({ node }) => node.alive);
  }

  asked(request: LockRequest): void {
    this.#waiting.add(request);
  }

  granted(request: LockRequest): void {
    this.grants++;
    const { name, token } = request;
    for (const other of this.#waiting)
      if (other.process === request.process && other.name === name && other.order < request.order)
        throw new Violation("lock order", `${name}: ${describe(other)} is overtaken by ${describe(request)}`);
    for (const other of this.#held)
      if (other.name === name && other.node.alive && other.lock?.held === true)
        throw new Violation(
          "lock lease",
          `${name}: ${describe(request)} begins during the lease of ${describe(other)}`,
        );
    this.#waiting.delete(request);
    request.state = "held";
    this.#held.add(request);
    if (this.#tokens.has(token)) throw new Violation("lock token", `${token} is granted a second time`);
    this.#tokens.add(token);
    const { ringId } = request.node.totem;
    const highest = this.#highest.get(name);
    if (highest === undefined || token > highest.token) this.#highest.set(name, { token, ringId });
    // A node that lags behind in an older ring is notified late, and will learn that the lock is lost.
    else if (highest.ringId.sequence <= ringId.sequence && this.#isLatest(request.node))
      throw new Violation("lock token", `${name}: ${token} for ${describe(request)} after ${highest.token}`);
  }

  over(request: LockRequest): void {
    if (request.state === "held") this.losses++;
    request.state = "over";
    this.#held.delete(request);
    this.#waiting.delete(request);
  }

  /** Records that the process has released the lock or cancelled the request. */
  released(request: LockRequest): void {
    request.state = "over";
    this.#held.delete(request);
    this.#waiting.delete(request);
  }

  /** Returns the current faults: locks with two holders in one ring, and locks held without a majority. */
  faults(): ReadonlySet<string> {
    const faults = new Set<string>();
    const holders = new Map<string, LockRequest>();
    for (const request of this.#held) {
      const { node, name } = request;
      if (!isSettled(node)) continue;
      if (!this.#hasMajority(node)) faults.add(`${name} is held without a majority by ${describe(request)}`);
      const { representative, sequence } = node.totem.ringId;
      const key = `${name} in ring ${representative}.${sequence}`;
      const other = holders.get(key);
      if (other !== undefined) faults.add(`${key} is held by ${describe(other)} and ${describe(request)}`);
      holders.set(key, request);
    }
    return faults;
  }

  /** @param before the faults of a moment ago; one that persists cannot be explained by an event in transit */
  check(before: ReadonlySet<string>): void {
    for (const fault of this.faults()) if (before.has(fault)) throw new Violation("lock", fault);
  }

  #isLatest(node: LockNode): boolean {
    if (!isSettled(node)) return false;
    const { sequence } = node.totem.ringId;
    return this.nodes().every((other) => !other.alive || other.totem.ringId.sequence <= sequence);
  }

  /** Node 1 breaks a tie. */
  #hasMajority({ totem: { members } }: LockNode): boolean {
    return members.length * 2 + Number(members.includes(1)) > this.nodeCount;
  }
}

function isSettled({ alive, paused, executive, totem }: LockNode): boolean {
  return alive && !paused && !executive.synchronizing && totem.state === "operational";
}

function describe({ node, process, order, token }: LockRequest): string {
  return `request ${order} of process ${process} on node ${node.nodeId} (token ${token})`;
}

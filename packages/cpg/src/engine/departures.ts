import { ByteSpan } from "@corosync/codec";
import { Fifo } from "@corosync/support";
import { REASON, RING_FN } from "../protocol/message-ids.ts";
import { procChange } from "../protocol/ring-messages.ts";
import type { Group } from "./group.ts";
import type { GroupMembership } from "./membership.ts";

interface Departure {
  readonly pid: number;
  readonly group: Group;
  isSent: boolean;
}

/** Groups may share a hash, so a key narrows the search but does not identify a departure. */
function keyOf(pid: number, group: Group): string {
  return `${pid}/${group.hash}`;
}

/**
 * Sends the leaves of clients that disconnected without leaving. They are multicast in order when the ring has room and
 * no synchronization runs. That way a leave follows everything that the process sent, and the joinlist that still names
 * it (spec services-cpg-sam 11, D3 and D4).
 */
export class Departures {
  readonly #unsent = new Fifo<Departure>();
  /** The departures whose leaves have not been delivered, by `keyOf`. */
  readonly #pending = new Map<string, Departure[]>();
  #length = 0;
  /** Whether sending is attempted again after each token. */
  #retrying = false;

  constructor(readonly membership: GroupMembership) {}

  get length(): number {
    return this.#length;
  }

  add(pid: number, group: Group): void {
    this.membership.groups.retain(group);
    const departure = { pid, group, isSent: false };
    const key = keyOf(pid, group);
    this.#pending.set(key, [...(this.#pending.get(key) ?? []), departure]);
    this.#unsent.push(departure);
    this.#length++;
    this.sendWaiting();
  }

  /** True between the end of a process and the delivery of its leave. */
  has(pid: number, group: Group): boolean {
    return this.#pending.get(keyOf(pid, group))?.some((departure) => departure.group === group) ?? false;
  }

  /** Records that a PROCLEAVE from this node was delivered. */
  delivered(pid: number, name: Uint8Array): void {
    const group = this.membership.groups.findName(name);
    if (group === null) return;
    const key = keyOf(pid, group);
    const pending = this.#pending.get(key) ?? [];
    const index = pending.findIndex((departure) => departure.isSent && departure.group === group);
    if (index < 0) return;
    pending.splice(index, 1);
    if (pending.length === 0) this.#pending.delete(key);
    this.#length--;
    this.membership.groups.release(group);
  }

  /** Sends as many pending leaves as possible. */
  sendWaiting(): void {
    const outcome = this.#send();
    if (outcome === "noRoom") this.#retry();
  }

  #send(): "sent" | "held" | "noRoom" {
    const { host, behaviour } = this.membership;
    while (this.#unsent.length > 0) {
      // The engine calls `sendWaiting` again when the synchronization ends.
      if (host.synchronizing && behaviour.holdLeavesWhileSynchronizing) return "held";
      const departure = this.#unsent.first!;
      const { pid, group } = departure;
      const message = procChange.encode({ name: group.name, pid, reason: REASON.procDown });
      const isQueued = host.multicast(RING_FN.procLeave, new ByteSpan(message));
      if (!isQueued) return "noRoom";
      this.#unsent.shift();
      departure.isSent = true;
    }
    return "sent";
  }

  #retry(): void {
    if (this.#retrying) return;
    this.#retrying = true;
    this.membership.host.afterToken(() => {
      const done = this.#send() !== "noRoom";
      this.#retrying = !done;
      return done;
    });
  }
}

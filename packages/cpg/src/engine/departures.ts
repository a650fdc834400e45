import { ByteSpan } from "@corosync/codec";
import { REASON, RING_FN } from "../protocol/message-ids.ts";
import { procChange } from "../protocol/ring-messages.ts";
import type { Group } from "./group.ts";
import type { GroupMembership } from "./membership.ts";

interface Departure {
  readonly pid: number;
  readonly group: Group;
}

/**
 * Sends the leaves of clients that disconnected without leaving. They are multicast in order when the ring has room and
 * no synchronization runs. That way a leave follows everything that the process sent, and the joinlist that still names
 * it (spec services-cpg-sam 11, D3 and D4).
 */
export class Departures {
  readonly #unsent: Departure[] = [];
  readonly #inFlight: Departure[] = [];
  /** Whether sending is attempted again after each token. */
  #retrying = false;

  constructor(readonly membership: GroupMembership) {}

  get length(): number {
    return this.#unsent.length + this.#inFlight.length;
  }

  add(pid: number, group: Group): void {
    this.membership.groups.retain(group);
    this.#unsent.push({ pid, group });
    this.sendWaiting();
  }

  /** True between the end of a process and the delivery of its leave. */
  has(pid: number, group: Group): boolean {
    const same = (departure: Departure) => departure.pid === pid && departure.group === group;
    return this.#unsent.some(same) || this.#inFlight.some(same);
  }

  /** Records that a PROCLEAVE from this node was delivered. */
  delivered(pid: number, name: Uint8Array): void {
    const group = this.membership.groups.findName(name);
    const index = this.#inFlight.findIndex((departure) => departure.pid === pid && departure.group === group);
    if (group === null || index < 0) return;
    this.#inFlight.splice(index, 1);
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
      const departure = this.#unsent[0]!;
      const { pid, group } = departure;
      const message = procChange.encode({ name: group.name, pid, reason: REASON.procDown });
      const isQueued = host.multicast(RING_FN.procLeave, new ByteSpan(message));
      if (!isQueued) return "noRoom";
      this.#unsent.shift();
      this.#inFlight.push(departure);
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

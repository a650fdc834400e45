import type { ReplicaHost } from "./host.ts";
import type { ReplicaMembership } from "./membership.ts";
import type { Phase } from "./phase.ts";
import { because, type ReadOnlyCause } from "./read-only-reason.ts";

/**
 * How long a writable member still reports itself as writable during a brief interruption, in milliseconds. An election
 * normally takes only a few milliseconds, and should not cause a `readOnly` event.
 */
const GRACE_MS = 1000;

/** The reason why commands have to wait, and whether that condition normally ends within moments. */
type Delay = readonly [reason: ReadOnlyCause, isBrief: boolean];

/**
 * Tracks whether this member can accept writes, and notifies the host when the member becomes writable or read-only.
 */
export class Availability {
  readOnlyReason: ReadOnlyCause | null = because("joining");
  #writableMs = 0;

  constructor(readonly host: ReplicaHost) {}

  update(phase: Phase, group: ReplicaMembership): void {
    const nowMs = this.host.monotonicMs();
    const [reason, isBrief] = delayOf(phase, group) ?? [null, false];
    const wasWritable = this.readOnlyReason === null;
    if (reason === null) this.#writableMs = nowMs;
    else if (wasWritable && isBrief && nowMs - this.#writableMs < GRACE_MS) return;
    this.readOnlyReason = reason;
    if (wasWritable !== (reason === null))
      this.host.notify(reason === null ? { type: "writable" } : { type: "readOnly", reason });
  }
}

function delayOf(phase: Phase, group: ReplicaMembership): Delay | null {
  switch (phase.name) {
    case "stopped":
      return [because("stopped"), false];
    case "disconnected":
      return [because("disconnected"), false];
    case "election":
      if (phase.result !== null && "reason" in phase.result) return [phase.result.reason, false];
      return [group.self.status === null ? because("stalled") : because("election"), true];
    case "recovery":
      return [because("catchingUp"), true];
    case "normal":
      if (!group.isResponsive(group.self)) return [because("stalled"), group.self.status === null];
      if (!phase.progress.isEnough(group.members, group.isResponsive))
        return [because("noMajority", group.silentNodes(phase.term)), false];
      return phase.isOpen ? null : [because("majorityCatchingUp"), true];
  }
}

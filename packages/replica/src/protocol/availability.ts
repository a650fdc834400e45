import type { ReplicaHost } from "./host.ts";
import type { ReplicaMembership } from "./membership.ts";
import type { Phase } from "./phase.ts";
import { because, type ReadOnlyCause } from "./read-only-reason.ts";

/** A member that was writable stays so for this long during an election, which normally takes milliseconds. */
const GRACE_MS = 1000;

/** Why commands have to wait, and whether that is normally over in a moment. */
type Delay = readonly [reason: ReadOnlyCause, isBrief: boolean];

/** Tracks whether a member is writable, and reports each change. */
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

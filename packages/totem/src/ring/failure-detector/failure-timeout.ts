import { NO_FAILURE_TIMEOUT } from "../totem-config.ts";
import type { NodeRecord } from "./node-records.ts";

/** The failure timeout that follows from this node's own and from those that the members have declared. */
export class FailureTimeout {
  /** The timeout in effect: the longest among the members, or `NO_FAILURE_TIMEOUT` if one of them has none. */
  readonly ms: number;
  /** Whether all members have declared theirs. Until then the timeout applies to this node, but not to the others. */
  readonly #isAgreed: boolean;

  constructor(ownMs: number, watched: readonly NodeRecord[]) {
    const declared = watched.filter(({ isMember }) => isMember).map(({ timeoutMs }) => timeoutMs);
    const all = [ownMs, ...declared.filter((ms) => ms !== null)];
    this.#isAgreed = !declared.includes(null);
    this.ms = all.includes(NO_FAILURE_TIMEOUT) ? NO_FAILURE_TIMEOUT : Math.max(...all);
  }

  /**
   * How long a node may be silent, or `NO_FAILURE_TIMEOUT` if there is no limit. A candidate from another ring may have
   * a longer timeout than the members.
   */
  limitMsOf({ timeoutMs, isMember }: NodeRecord): number {
    if (this.ms === NO_FAILURE_TIMEOUT || (isMember && !this.#isAgreed)) return NO_FAILURE_TIMEOUT;
    return Math.max(this.ms, timeoutMs ?? NO_FAILURE_TIMEOUT);
  }
}

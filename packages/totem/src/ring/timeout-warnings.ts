import { LONG_AGO } from "./times.ts";

/** The time within which all members apply a reload. Until then their timeouts may differ without a mistake. */
const RELOAD_SPREAD_MS = 2000;

/** Decides when a difference between the members' timeouts has lasted too long to be part of a reload. */
export class TimeoutWarnings {
  /** Since when the token timeout of each member has differed, until that is logged. */
  readonly #tokens = new Map<number, number | "logged">();
  #reconfiguredMs = LONG_AGO;
  /** The present warning about the failure timeout, with null as the text for none, and since when it applies. */
  #failure: { readonly text: string | null; readonly sinceMs: number } | null = null;
  /** The last of those texts that was logged. */
  #loggedFailure: string | null = null;

  /** Forgets the differences from this node's old settings. */
  reconfigured(nowMs: number): void {
    this.#reconfiguredMs = nowMs;
    this.#tokens.clear();
    this.#failure = null;
  }

  /** Records whether a member's token timeout differs, and returns true once when that is to be logged. */
  takeTokenWarning(nodeId: number, differs: boolean, nowMs: number): boolean {
    // Probes are rare, so no later one may show that a member has caught up with this node's reload.
    if (!differs || nowMs - this.#reconfiguredMs < RELOAD_SPREAD_MS) {
      this.#tokens.delete(nodeId);
      return false;
    }
    const since = this.#tokens.get(nodeId) ?? nowMs;
    const isDue = since !== "logged" && nowMs - since >= RELOAD_SPREAD_MS;
    this.#tokens.set(nodeId, isDue ? "logged" : since);
    return isDue;
  }

  /** Records the warning about the failure timeout, or null for none, and returns true once when that is to be logged. */
  takeFailureChange(text: string | null, nowMs: number): boolean {
    if (this.#failure?.text !== text) this.#failure = { text, sinceMs: nowMs };
    const isSettled = text === null || nowMs - this.#failure.sinceMs >= RELOAD_SPREAD_MS;
    if (!isSettled || text === this.#loggedFailure) return false;
    this.#loggedFailure = text;
    return true;
  }
}

import { CsError } from "@corosync/client";

/** The timeout for a request that needs the ring, in ms. */
const LIMIT_MS = 30_000;

/**
 * Runs a request that the daemon can answer only once it has a ring. No answer comes while the members disagree, so the
 * user sees a waiting indicator, and the request eventually times out.
 *
 * @param waitFor called with a description of the wait, and with null when it ends
 * @throws CsError CS_ERR_TIMEOUT on timeout
 */
export async function awaitRing<T>(
  ask: (signal: AbortSignal) => Promise<T>,
  waitFor: (what: string | null) => void,
  limitMs = LIMIT_MS,
): Promise<T> {
  const limit = AbortSignal.timeout(limitMs);
  waitFor("the ring to form; see the daemon's log");
  try {
    return await ask(limit);
  } catch (error) {
    if (!limit.aborted || error instanceof CsError) throw error;
    throw new CsError("CS_ERR_TIMEOUT", `no ring formed within ${limitMs / 1000} s`);
  } finally {
    waitFor(null);
  }
}

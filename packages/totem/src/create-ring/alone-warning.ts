import type { TotemDriver } from "../driver.ts";

const CHECK_MS = 5000;
/** Long enough for members that are started one after another, or for one that restarts. */
const ALONE_MS = 30_000;

/**
 * Warns once whenever a node that lists others has been in a ring of its own for a long time. A node that the others do
 * not list gets no answer, so it cannot tell that from their being down. Returns a function that stops watching.
 */
export function warnWhileAlone(driver: TotemDriver, warn: (text: string) => void): () => void {
  let aloneMs = 0;
  const timer = setInterval(() => {
    const [nodeId, ...othersInRing] = driver.totem.members;
    const listsOthers = driver.members.length > 1;
    const isAlone = nodeId !== undefined && othersInRing.length === 0 && listsOthers;
    const hasWarned = aloneMs >= ALONE_MS;
    aloneMs = isAlone ? aloneMs + CHECK_MS : 0;
    if (hasWarned || aloneMs < ALONE_MS) return;
    warn(
      `members: node ${nodeId} has been alone for about ${ALONE_MS / 1000} s. Check that the other members are running and reachable, and that all members have the same member list.`,
    );
  }, CHECK_MS);
  timer.unref();
  return () => clearInterval(timer);
}

/**
 * Keeps timers that differ on all nodes from stopping a service.
 *
 * Each run of such a timer costs a state transfer. If the timers come faster than the transfers, one is overdue whenever
 * a round begins to serve, and ends that round at once. So the members compare the hashes of the timers in the entry that
 * has differed, command by command. The next round holds back the timers of the commands that have differed, for a
 * multiple of the time that its transfer takes (serving/ticker.ts). No other timer is affected.
 *
 * Example: `poll` stores the process id every 100 ms, and a transfer takes 300 ms. After each run of `poll`, the service
 * transfers its state, and then serves for 3 s without that timer.
 */
import type { Selection } from "./round-facts.ts";

/** Returns the commands whose timers the new round holds back. */
export function heldCommandsOf({ members, chosen, difference, isKeptByMajority }: Selection): string[] {
  // A majority that agrees keeps serving. So does a service without `requireQuorum`, where the flag is absent.
  if (difference === null || isKeptByMajority !== false) return [];
  const runs = members
    .filter(({ copy }) => copy?.epoch.id === difference.epochId)
    .flatMap(({ timerRuns = [] }) => timerRuns)
    .filter(({ position }) => position === difference.position);
  const differing = runs.filter((run) =>
    runs.some((other) => other.command === run.command && other.hash !== run.hash),
  );
  // A hold that has not ended continues. Otherwise two such commands could end the rounds in turn.
  return [...new Set([...(chosen[0]?.heldCommands ?? []), ...differing.map(({ command }) => command)])];
}

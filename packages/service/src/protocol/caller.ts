import type { Caller } from "../definition/definition.ts";

/**
 * Identifies one run of a node, from its start until it stops. `incarnation` is a random number that the node chooses
 * at each start.
 */
export interface Member {
  readonly nodeId: number;
  readonly incarnation: number;
}

export function callerOf({ nodeId, incarnation }: Member, connection: number): Caller {
  return `${nodeId}.${incarnation}.${connection}`;
}

export function isCallerOn(caller: Caller, { nodeId, incarnation }: Member): boolean {
  return caller.startsWith(`${nodeId}.${incarnation}.`);
}

export function nodeOfCaller(caller: Caller): number {
  return Number.parseInt(caller, 10);
}

/**
 * The placeholder caller for `membersChanged`, and for the timers that `initial` and `upgrades` set. It cannot match a
 * real caller, because no node has the id 0.
 */
export const NO_CALLER: Caller = callerOf({ nodeId: 0, incarnation: 0 }, 0);

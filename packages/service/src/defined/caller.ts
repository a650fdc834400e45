import type { Caller } from "./definition.ts";

/** One run of a node. `incarnation` is a random number that it draws when it starts. */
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

/** The caller of `membersChanged`, and of the timers that `initial` and `upgrades` set. No node has the id 0. */
export const NO_CALLER: Caller = callerOf({ nodeId: 0, incarnation: 0 }, 0);

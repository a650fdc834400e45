/** Stops a replica whose own reasoning is broken, before it can harm the others. */
export function invariant(holds: boolean, describe: () => string): asserts holds {
  if (!holds) throw new Error(`replica invariant violated: ${describe()}`);
}

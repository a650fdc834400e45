import { randomInt } from "node:crypto";

/**
 * Chooses the seed of all random tests of a run, and prints it. fast-check gets it from setup.ts, and tests with a
 * generator of their own read it from the environment.
 */
export default function chooseSeed(): void {
  process.env["TEST_SEED"] ||= `${randomInt(2 ** 31)}`;
  const seed = process.env["TEST_SEED"];
  if (!/^\d{1,10}$/.test(seed)) throw new RangeError(`TEST_SEED must be a whole number, but is "${seed}"`);
  console.log(`To repeat the random tests of this run, set TEST_SEED=${seed}`);
}

import { randomInt } from "node:crypto";

/**
 * Chooses the seed of all random tests of a run, and prints it. fast-check gets it from setup.ts, and tests with a
 * generator of their own read it from the environment.
 */
export default function chooseSeed(): void {
  const given = process.env["TEST_SEED"];
  if (given && !/^\d{1,10}$/.test(given))
    throw new RangeError(`TEST_SEED must be a whole number, but is "${given}"`);
  if (given) return;
  process.env["TEST_SEED"] = `${randomInt(2 ** 31)}`;
  console.log(`To repeat the random tests of this run, set TEST_SEED=${process.env["TEST_SEED"]}`);
}

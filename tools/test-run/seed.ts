/**
 * Gives all random tests a fixed seed, unless the environment has one, as in the nightly run. fast-check gets it from
 * setup.ts, and tests with a generator of their own read it from the environment.
 */
export default function setSeed(): void {
  const seed = process.env["TEST_SEED"] || "1";
  if (!/^\d{1,10}$/.test(seed)) throw new RangeError(`TEST_SEED must be a whole number, but is "${seed}"`);
  process.env["TEST_SEED"] = seed;
}

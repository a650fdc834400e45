import type { ServiceHost } from "../engine.ts";

/** The length of a seed in hexadecimal digits. */
export const SEED_DIGITS = 32;

/** Returns 128 random bits, from which all nodes derive the random values of an entry. */
export function drawSeed(host: ServiceHost): string {
  let seed = "";
  while (seed.length < SEED_DIGITS) seed += (host.random() >>> 0).toString(16).padStart(8, "0");
  return seed;
}

import type { ServiceHost } from "@corosync/engine";

/** The length of a seed in hexadecimal digits. */
export const SEED_DIGITS = 32;
/** Each command needs a seed, and `toString(16)` is slow for numbers of 32 bits. */
const HEX_PAIRS = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

/** Returns 128 random bits, from which all nodes derive the random values of an entry. */
export function drawSeed(host: Pick<ServiceHost, "random">): string {
  let seed = "";
  while (seed.length < SEED_DIGITS) {
    const bits = host.random();
    for (let shift = 24; shift >= 0; shift -= 8) seed += HEX_PAIRS[(bits >>> shift) & 0xff];
  }
  return seed;
}

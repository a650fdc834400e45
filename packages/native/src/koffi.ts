import { createRequire } from "node:module";
import type Koffi from "koffi";

/**
 * Loads the optional package koffi in a way that bundlers do not follow, because they cannot bundle its binary.
 * @throws when koffi is missing or has no binary for this machine
 */
export function requireKoffi(): typeof Koffi {
  // A CommonJS bundle has no import.meta.url.
  return createRequire(import.meta.url || __filename)("koffi");
}

import { createRequire } from "node:module";
import type Koffi from "koffi";

const MAJOR_VERSION = 3;

/**
 * Loads the optional package koffi in a way that bundlers do not follow, because they cannot bundle its binary.
 * @throws when koffi is missing, has another major version, or has no binary for this machine
 */
export function requireKoffi(): typeof Koffi {
  // A CommonJS bundle has no import.meta.url.
  const koffi: typeof Koffi = createRequire(import.meta.url || __filename)("koffi");
  // A bundle finds whichever version is installed next to it.
  if (Number.parseInt(koffi.version, 10) === MAJOR_VERSION) return koffi;
  throw new Error(`koffi ${koffi.version} is installed, but version ${MAJOR_VERSION} is needed`);
}

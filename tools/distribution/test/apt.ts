import { readFileSync } from "node:fs";
import type { MachineCopy } from "./machine-copy.ts";

/**
 * Installs a package with apt, non-interactively. The machine has no network for recommended packages.
 * @returns what apt prints
 */
export function install(machine: MachineCopy, file: string): string {
  machine.run(["sh", "-c", 'cat >"$1"', "write", "/tmp/package.deb"], readFileSync(file));
  return machine.run([
    "env",
    "DEBIAN_FRONTEND=noninteractive",
    "apt-get",
    "install",
    "--yes",
    "--no-install-recommends",
    "/tmp/package.deb",
  ]);
}

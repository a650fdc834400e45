import { readFileSync } from "node:fs";
import type { MachineCopy } from "./machine-copy.ts";

/** Installs a package with apt, non-interactively. The machine has no network for recommended packages. */
export function install(machine: MachineCopy, file: string): void {
  machine.run(["sh", "-c", 'cat >"$1"', "write", "/tmp/package.deb"], readFileSync(file));
  machine.run([
    "env",
    "DEBIAN_FRONTEND=noninteractive",
    "apt-get",
    "install",
    "--yes",
    "--no-install-recommends",
    "/tmp/package.deb",
  ]);
}

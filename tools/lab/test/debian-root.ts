import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { debootstrap } from "@corosync/lab-process";
import type { Host } from "../src/index.ts";

/** The folders that a chrooted daemon shares with its host. */
const SHARED = [
  "/proc",
  "/dev/shm",
  "/run",
  "/etc/corosync",
  "/var/lib/corosync",
  "/var/log/corosync",
] as const;

/**
 * Installs packages of another Debian release into a folder that is removed with the lab. It uses the package server
 * that this machine is configured for.
 * @returns the folder, for use with chroot
 * @throws Error when debootstrap is missing
 */
export async function installDebian(host: Host, suite: string, packages: readonly string[]): Promise<string> {
  const root = join(dirname(host.directory), suite);
  await debootstrap(root, suite, packages);
  return root;
}

/** Mounts the host's shared folders into a chroot. */
export async function shareWithRoot(host: Host, root: string): Promise<void> {
  for (const folder of SHARED) {
    mkdirSync(root + folder, { recursive: true });
    await host.run(["mount", "--rbind", folder, root + folder]);
  }
}

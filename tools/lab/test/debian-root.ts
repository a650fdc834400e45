import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { CommandError, execute, type Host } from "../src/index.ts";

/** The folders that a chrooted daemon shares with its host. */
const SHARED = [
  "/proc",
  "/dev/shm",
  "/run",
  "/etc/corosync",
  "/var/lib/corosync",
  "/var/log/corosync",
] as const;
const INSTALLATION_LIMIT_MS = 900_000;

/**
 * Installs packages of another Debian release into a folder that is removed with the lab. It uses the package server
 * that this machine is configured for.
 * @returns the folder, for use with chroot
 * @throws Error when debootstrap is missing
 */
export async function installDebian(host: Host, suite: string, packages: readonly string[]): Promise<string> {
  const root = join(dirname(host.directory), suite);
  const targets = ["indextargets", "--format", "$(REPO_URI)", "Created-By: Packages", "Label: Debian"];
  const [server] = (await execute("apt-get", targets)).split("\n");
  const what = ["--variant=minbase", `--include=${packages.join()}`, suite, root, server!];
  try {
    // A private mount namespace removes debootstrap's mounts however it exits.
    await execute("unshare", ["--mount", "debootstrap", ...what], { timeoutMs: INSTALLATION_LIMIT_MS });
  } catch (error) {
    if (error instanceof CommandError && error.exitCode === 127)
      throw new Error("debootstrap is missing: apt-get install debootstrap", { cause: error });
    throw error;
  }
  return root;
}

/** Mounts the host's shared folders into a chroot. */
export async function shareWithRoot(host: Host, root: string): Promise<void> {
  for (const folder of SHARED) {
    mkdirSync(root + folder, { recursive: true });
    await host.run(["mount", "--rbind", folder, root + folder]);
  }
}

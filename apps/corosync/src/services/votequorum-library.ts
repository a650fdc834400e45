/**
 * Tells the libvotequorum of Corosync 3.2 from older ones, which fail on the event about extra information (spec
 * services-quorum-cmap-cfg 3.15). The library's file name has its version: 8.0.0 in Corosync 3.1, and 8.1.0 in 3.2.
 *
 * The client's memory map names the library that the client has loaded. A daemon without CAP_SYS_PTRACE, as under our
 * systemd unit, may not read most maps. It then assumes the library that was installed when the daemon started. A
 * library that is installed later does not count, because programs such as corosync-qdevice still run with the old one.
 */
import { readdirSync, readlinkSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import type { PeerCredentials } from "@corosync/ipc";

const LIBRARY = "libvotequorum.so.8";
const MINOR_VERSION = /\blibvotequorum\.so\.8\.(\d+)/;

/**
 * Returns a function that finds out whether a client uses the libvotequorum of Corosync 3.2 or later.
 * @param root the directory that contains `proc` and `usr`
 */
export function votequorumLibraryCheck(root = "/"): (client: PeerCredentials) => Promise<boolean> {
  const installed = installedLibraries(join(root, "usr"));
  const isNewInstalled = installed.length > 0 && installed.every((name) => isNew(name) === true);
  return ({ pid }) => hasLoadedNew(join(root, "proc", `${pid}`, "maps")).catch(() => isNewInstalled);
}

/** Returns null if the text does not name the library. */
function isNew(text: string): boolean | null {
  const minor = MINOR_VERSION.exec(text)?.[1];
  return minor === undefined ? null : Number(minor) >= 1;
}

/** The map is read asynchronously, because the read can wait for a lock that the client holds. */
async function hasLoadedNew(maps: string): Promise<boolean> {
  await using file = await open(maps);
  for await (const line of file.readLines()) {
    const found = isNew(line);
    if (found !== null) return found;
  }
  return false;
}

/** Returns the file names of the library in the directories that distributions use. */
function installedLibraries(usr: string): string[] {
  const multiarch = orNothing(() => readdirSync(join(usr, "lib"))).filter((name) => name.includes("-linux-"));
  const directories = ["lib64", "lib", ...multiarch.map((name) => join("lib", name))];
  return directories.flatMap((directory) => orNothing(() => [readlinkSync(join(usr, directory, LIBRARY))]));
}

function orNothing(read: () => string[]): string[] {
  try {
    return read();
  } catch {
    // Most of the directories do not exist, or lack the library.
    return [];
  }
}

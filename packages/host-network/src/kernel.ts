import { closeSync, openSync, readSync } from "node:fs";
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";

/** A router's tables take seconds to read, and the ring's thread reads them. This is about 16,000 routes. */
const FILE_BYTES_MAX = 2 * 1024 * 1024;
const CHUNK_BYTES = 4096;

/** The source from which this package reads the operating system's network state. Tests pass a fake implementation. */
export interface Kernel {
  /** Returns the text of a file in `/proc` or `/sys`, or null if the file is missing, unreadable or too long. */
  read(path: string): string | null;
  /** Returns the result of `os.networkInterfaces`, which omits every interface that is disabled or has no carrier. */
  runningInterfaces(): NodeJS.Dict<NetworkInterfaceInfo[]>;
}

/** The kernel that this process runs on. */
export const SYSTEM_KERNEL: Kernel = {
  read(path) {
    try {
      return readBounded(path);
    } catch {
      return null;
    }
  },
  runningInterfaces() {
    try {
      return networkInterfaces();
    } catch {
      // A sandbox may forbid listing the interfaces.
      return {};
    }
  },
};

function readBounded(path: string): string | null {
  const descriptor = openSync(path, "r");
  try {
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
    let text = "";
    while (text.length <= FILE_BYTES_MAX) {
      const lengthBytes = readSync(descriptor, chunk);
      if (lengthBytes === 0) return text;
      text += chunk.toString("latin1", 0, lengthBytes);
    }
    return null;
  } finally {
    closeSync(descriptor);
  }
}

/** The words of each line of a table in `/proc/net`; no lines if it cannot be read. */
export function readTable(kernel: Kernel, name: string): readonly (readonly string[])[] {
  const lines = kernel.read(`/proc/net/${name}`)?.split("\n") ?? [];
  return lines.filter((line) => line !== "").map((line) => line.trim().split(/\s+/));
}

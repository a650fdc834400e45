import type { Native } from "./native.ts";

/** The 64-bit architectures: on others the structures of these calls look different. */
const ARCHITECTURES: ReadonlySet<string> = new Set(["x64", "arm64", "loong64", "ppc64", "riscv64", "s390x"]);

/** Bun and Deno can load koffi, but lack the parts of libuv and OpenSSL that are called through it. */
const OTHER_RUNTIMES = ["bun", "deno"];

let loaded: Native | undefined;

/**
 * Loads the Linux system calls that Node does not offer. They are called through the optional package koffi, in the C
 * library that Node itself uses.
 * @param failed called with an explanation for the administrator if the result is null
 * @returns the system calls, or null if koffi cannot be loaded, or if this is not Node on a supported 64-bit Linux
 * @example
 * ```ts
 * import { loadNative } from "@corosync/native";
 *
 * const native = await loadNative((reason) => console.warn(`No native calls: ${reason}`));
 * if (native !== null) console.log(native.maxRealtimePriority); // 99
 * ```
 */
export async function loadNative(failed: (reason: string) => void = () => undefined): Promise<Native | null> {
  if (process.platform !== "linux" || !ARCHITECTURES.has(process.arch)) {
    failed(`unsupported platform: ${process.platform} on ${process.arch}`);
    return null;
  }
  const runtime = OTHER_RUNTIMES.find((name) => name in process.versions);
  if (runtime !== undefined) {
    failed(`unsupported runtime: ${runtime}`);
    return null;
  }
  try {
    const { linuxNative } = await import("./linux-native.ts");
    loaded ??= linuxNative();
    return loaded;
  } catch (error) {
    // When a package is missing, Node adds where it was looked for.
    failed(error instanceof Error ? error.message.split("\n", 1)[0]! : String(error));
    return null;
  }
}

import type { KeyFlaw } from "@corosync/crypto/internal";
import type { IpAddress } from "./addresses/ip-address.ts";

/** One address of a network interface of this machine. */
export interface InterfaceAddress {
  readonly interfaceName: string;
  readonly address: IpAddress;
  readonly netmask: IpAddress;
  readonly loopback: boolean;
  /**
   * The host name that a reverse lookup of the address returned. Null if the address has no name, or no lookup was
   * made.
   */
  readonly hostName: string | null;
}

/** The result of reading a key file: its length and any flaw of the key, or the system's message for the failure. */
export type KeyFileResult =
  | { readonly lengthBytes: number; readonly flaw?: KeyFlaw | null }
  | { readonly failed: "open" | "read"; readonly reason: string };

/** Why a log file cannot be opened: the system's message and the error number. */
export interface LogFileFailure {
  readonly reason: string;
  readonly errno: number;
}

/** Everything outside the files that a configuration depends on. */
export interface ConfigEnvironment {
  /** The kernel's node name. */
  readonly hostName: string;
  /** Takes the first node of the nodelist as this machine, instead of searching for it. */
  readonly isFirstNode?: boolean;
  /** The addresses of this machine's interfaces, in the kernel's order. */
  readonly interfaces: readonly InterfaceAddress[];
  /** Used when the configuration names no key and no key file. */
  readonly defaultKeyFile: string;
  /** Used when the configuration names no state directory. */
  readonly defaultStateDirectory: string;
  /** The answers of the system's resolver for a name, in its order; none when there is no such name. */
  resolve(name: string): readonly IpAddress[];
  /**
   * Reads a key file, and returns its length or the reason why it cannot be read.
   * @param path the configured path; a relative one is resolved against the state directory
   */
  readKeyFile(path: string, stateDirectory: string): KeyFileResult;
  /** Checks that a log file can be opened for appending, without creating it. Returns null on success. */
  checkLogFile(path: string): LogFileFailure | null;
  /** Checks that a directory can be the working directory. Returns null on success, or else the system's error message. */
  checkDirectory(path: string): string | null;
}

/** The part of the environment that log settings depend on. */
export type LogFiles = Pick<ConfigEnvironment, "checkLogFile">;

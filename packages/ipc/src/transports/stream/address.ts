import { join } from "node:path";
import { checkArgument, checkWellFormed, STRING } from "@corosync/support";

/** The size of a Unix socket's name, in bytes. */
const SUN_PATH_BYTES = 108;

/**
 * Returns the Unix socket address of a service (spec ipc 2.2). With `directory`, the address is the path of a socket
 * file. Otherwise, it is the abstract socket name that libqb, the IPC library of C Corosync, uses.
 *
 * An abstract name is padded with NUL bytes to its full length, because trailing NULs are part of the name, and Node's
 * handling of them changed in version 22.
 * @throws RangeError if the name is empty, contains a NUL, or does not fit in a Unix socket address. With
 *   `directory`, also if a part of the name between slashes is empty, `.` or `..`.
 * @throws TypeError if the name has a lone surrogate
 */
export function serviceAddress(service: string, directory?: string): string {
  checkArgument("the service name", service, STRING);
  checkWellFormed("the service name", service);
  const lengthBytes = Buffer.byteLength(service);
  if (lengthBytes === 0 || service.includes("\0"))
    throw new RangeError(`"${service}" is not a valid service name`);
  if (directory === undefined) {
    if (lengthBytes > SUN_PATH_BYTES - 1)
      throw new RangeError(
        `service name of ${lengthBytes} bytes exceeds the limit of ${SUN_PATH_BYTES - 1} bytes`,
      );
    return `\0${service}${"\0".repeat(SUN_PATH_BYTES - 1 - lengthBytes)}`;
  }
  // Names such as "./a" and "b/../a" would get the socket file of the service "a".
  if (service.split("/").some((part) => ["", ".", ".."].includes(part)))
    throw new RangeError(
      `"${service}" is not a valid service name, because it is not a plain path in the socket directory`,
    );
  const path = join(directory, service);
  if (Buffer.byteLength(path) > SUN_PATH_BYTES - 1)
    throw new RangeError(`socket path ${path} exceeds ${SUN_PATH_BYTES - 1} bytes`);
  return path;
}

/** Returns the directory that `COROSYNC_SOCKET_DIR` names, or undefined if the variable is unset or empty. */
export function defaultSocketDirectory(): string | undefined {
  return process.env["COROSYNC_SOCKET_DIR"] || undefined;
}

/** Whether an address is a name in Linux's abstract namespace, rather than the path of a socket file. */
export function isAbstract(address: string): boolean {
  return address.startsWith("\0");
}

/** Formats an address for display: `@cpg` for an abstract name, or the path. */
export function describeAddress(address: string): string {
  return isAbstract(address) ? `@${address.replaceAll("\0", "")}` : address;
}

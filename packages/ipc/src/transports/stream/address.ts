import { join } from "node:path";
import { checkArgument, STRING } from "@corosync/support";

/** The size of a Unix socket's name, in bytes. */
const SUN_PATH_BYTES = 108;

/**
 * Returns the address on which a service listens: libqb's abstract name or, given a directory, the path of the socket
 * file (spec ipc 2.2). Trailing NULs are part of an abstract name, and Node's handling of them changed in version 22,
 * so the name is padded to its full length here.
 *
 * @throws RangeError when the name does not fit a Unix address
 */
export function serviceAddress(service: string, directory?: string): string {
  checkArgument("the service name", service, STRING);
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

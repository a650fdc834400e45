/**
 * Unix datagram sockets, which Node cannot open.
 *
 * This is a separate entry, which loads koffi at the first call.
 */
import { requireKoffi } from "./koffi.ts";
import { systemError } from "./system-error.ts";

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0o2000000;

/**
 * Opens a blocking unix datagram socket for node:fs, and connects it. Every byte of `name` is significant.
 * @returns its file descriptor, which the caller must close
 * @throws the system's error, with `code` and `errno`
 */
type ConnectUnixSocket = (name: string) => number;

/**
 * Loads koffi and looks up the socket calls of Linux.
 * @throws when koffi is missing or has no binary for this machine
 */
export function loadUnixSockets(): ConnectUnixSocket {
  const koffi = requireKoffi();
  const library = koffi.load(null);
  const socket = library.func("socket", "int", ["int", "int", "int"]);
  const close = library.func("close", "int", ["int"]);
  const connect = library.func("connect", "int", ["int", "void *", "uint32_t"]);
  return (name) => {
    const address = Buffer.concat([new Uint8Array(Uint16Array.of(AF_UNIX).buffer), Buffer.from(name)]);
    const descriptor = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (descriptor === -1) throw systemError("socket", koffi.errno());
    if (connect(descriptor, address, address.length) === 0) return descriptor;
    const error = systemError("connect", koffi.errno());
    close(descriptor);
    throw error;
  };
}

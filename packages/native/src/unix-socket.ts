/**
 * Unix sockets that Node cannot open: datagram sockets, and with libuv 1.48 to 1.50, stream sockets with abstract names
 * that contain NUL bytes.
 *
 * This is a separate entry because every client program imports it: koffi is loaded at the first call, and in a way
 * that bundlers do not follow.
 */
import { createRequire } from "node:module";
import type Koffi from "koffi";
import { systemError } from "./system-error.ts";

const AF_UNIX = 1;
const SOCK_STREAM = 1;
const SOCK_DGRAM = 2;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;

/**
 * Opens a unix socket, and binds or connects it. Every byte of `name` is significant.
 * @returns its file descriptor, which the caller must close
 * @throws the system's error, with `code` and `errno`
 */
export type OpenUnixSocket = (call: "bind" | "connect", name: string) => number;

/**
 * Loads koffi and looks up the socket calls of Linux.
 * @param kind stream sockets are non-blocking, for node:net; datagram sockets block, for node:fs
 * @throws when koffi is missing or has no binary for this machine
 */
export function loadUnixSockets(kind: "stream" | "datagram" = "stream"): OpenUnixSocket {
  // A CommonJS bundle has no import.meta.url.
  const koffi: typeof Koffi = createRequire(import.meta.url || __filename)("koffi");
  const library = koffi.load(null);
  const socket = library.func("socket", "int", ["int", "int", "int"]);
  const close = library.func("close", "int", ["int"]);
  const calls = {
    bind: library.func("bind", "int", ["int", "void *", "uint32_t"]),
    connect: library.func("connect", "int", ["int", "void *", "uint32_t"]),
  };
  const type = kind === "stream" ? SOCK_STREAM | SOCK_NONBLOCK : SOCK_DGRAM;
  return (call, name) => {
    const address = Buffer.concat([new Uint8Array(Uint16Array.of(AF_UNIX).buffer), Buffer.from(name)]);
    const descriptor = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
    if (descriptor === -1) throw systemError("socket", koffi.errno());
    // A unix socket connects or fails at once; it never returns EINPROGRESS.
    if (calls[call](descriptor, address, address.length) === 0) return descriptor;
    const error = systemError(call, koffi.errno());
    close(descriptor);
    throw error;
  };
}

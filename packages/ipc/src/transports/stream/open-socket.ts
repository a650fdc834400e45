/**
 * Opens the sockets of services on every supported version of Node. libqb pads an abstract name with NUL bytes, which
 * libuv 1.48 to 1.50 refuses with EINVAL. The socket is then opened through koffi, and Node gets its descriptor.
 */
import cluster from "node:cluster";
import { once } from "node:events";
import { connect, type Server, Socket } from "node:net";
import { loadUnixSockets, type OpenUnixSocket } from "@corosync/native/unix-socket";
import { isListening } from "@corosync/support/system";
import { describeAddress, isAbstract } from "./address.ts";

/** The most connections that may wait to be accepted, as in libqb (spec ipc 2.2). */
const BACKLOG = 128;

/** This version of Node cannot open a socket with one of libqb's names, and koffi cannot do it instead. */
export class AbstractNameError extends Error {
  override readonly name = "AbstractNameError";

  /**
   * @param restriction completes the sentence "Node can open NAME only …"
   * @param remedy an instruction, to which the message adds the alternatives
   */
  constructor(address: string, restriction: string, remedy: string, cause: unknown) {
    super(
      `Node ${process.versions.node} (libuv ${process.versions.uv}) can open ${describeAddress(address)} only ${restriction}. ${remedy}, or use a Node whose libuv is not 1.48 to 1.50, such as the releases 20.20, 22.17 and 24.4 of nodejs.org, or later ones. Without C programs, socket files work too: set system.ipc_socket_dir in corosync.conf, and COROSYNC_SOCKET_DIR for the clients.`,
      { cause },
    );
  }
}

/**
 * Connects to an address from `serviceAddress`. The socket allows half-open connections.
 * @throws the system's error, or AbstractNameError
 */
export async function connectSocket(address: string): Promise<Socket> {
  try {
    const socket = connect({ path: address, allowHalfOpen: true });
    await once(socket, "connect");
    return socket;
  } catch (error) {
    if (!isNameRefused(error, address)) throw error;
    return new Socket({ fd: openNatively("connect", address), allowHalfOpen: true });
  }
}

/**
 * Makes a server listen on an address from `serviceAddress`.
 * @throws the system's error, or AbstractNameError
 */
export async function listenSocket(listener: Server, address: string): Promise<void> {
  try {
    // Without `exclusive`, a worker of node:cluster would have the primary process listen for it.
    await once(listener.listen({ path: address, backlog: BACKLOG, exclusive: true }), "listening");
  } catch (error) {
    if (!isNameRefused(error, address)) throw error;
    // A worker cannot listen on a descriptor of its own: the primary process would use the one that has this number there.
    if (cluster.isWorker) {
      const restriction = "outside the workers of node:cluster";
      throw new AbstractNameError(address, restriction, "Listen in the primary process", error);
    }
    await once(listener.listen({ fd: openNatively("bind", address) }, BACKLOG), "listening");
  }
}

/** Whether a process listens on an address from `serviceAddress`. See `isListening`. */
export function isAddressServed(address: string): Promise<boolean> {
  return isListening(connectSocket(address));
}

function isNameRefused(error: unknown, address: string): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return process.platform === "linux" && isAbstract(address) && code === "EINVAL";
}

/** Loaded on first use, because most versions of Node do not need koffi. */
let open: OpenUnixSocket | undefined;

function openNatively(call: "bind" | "connect", address: string): number {
  try {
    open ??= loadUnixSockets();
  } catch (error) {
    // Only the first line is the reason. For a missing package, the others list where Node looked for it.
    const [reason] = (error as Error).message.split("\n", 1);
    const restriction = `with the optional package koffi, which is not usable (${reason})`;
    throw new AbstractNameError(address, restriction, "Install koffi", error);
  }
  return open(call, address);
}

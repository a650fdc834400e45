import { isMainThread } from "node:worker_threads";
import type { Native } from "@corosync/native";

/** The code through which the packets of the built-in transports pass, as `packetPath` reports it. */
export interface PacketPath {
  /**
   * "native" if udpu and knet send and receive many datagrams in one system call, or "node" if they use node:dgram.
   */
  readonly sockets: "native" | "node";
  /** "native" if a `secret` protects packets through direct calls to OpenSSL, or "node" if through node:crypto. */
  readonly crypto: "native" | "node";
  /** Why a part of the path is not native, or null if both parts are. */
  readonly reason: string | null;
}

/** The parts of `@corosync/native` that a ring uses. A part is null if Node's own modules must take its place. */
export interface PacketCalls extends Pick<Native, "openDatagramSocket" | "prioritizeSocket" | "openssl"> {
  /** As in `PacketPath`. */
  readonly reason: string | null;
}

/**
 * Chooses the fastest calls that are safe here, for `createRing`, embedded nodes and the daemon alike.
 * @param isTerminable whether this thread can be terminated before it has closed its sockets, which would leave them
 *   open. The main thread cannot.
 */
export async function loadPacketCalls(isTerminable: boolean = !isMainThread): Promise<PacketCalls> {
  const { loadNative } = await import("@corosync/native");
  let failure = "";
  const native = await loadNative((reason) => {
    failure = reason;
  });
  if (native === null)
    return { openDatagramSocket: null, prioritizeSocket: null, openssl: null, reason: failure };
  const { openDatagramSocket, prioritizeSocket, openssl } = native;
  const socketRefusal = refusalOfSockets(native, isTerminable);
  return {
    openDatagramSocket: socketRefusal === null ? openDatagramSocket : null,
    prioritizeSocket,
    openssl,
    reason: socketRefusal ?? (openssl === null ? "this build of Node does not export its OpenSSL" : null),
  };
}

function refusalOfSockets(native: Native, isTerminable: boolean): string | null {
  if (native.openDatagramSocket === null) return "native sockets need a little-endian processor";
  if (isTerminable) return "native sockets are not safe in a worker thread, which can be terminated";
  // Node cannot enforce its permissions on a socket that it has not opened.
  if (process.permission?.has("net") === false) return "this process lacks the permission to use the network";
  return null;
}

/**
 * Reports which sockets and which calls to OpenSSL a ring gets by default if this thread opens it. The native path is
 * several times as fast. It needs Node on 64-bit Linux and the optional package koffi.
 *
 * @example
 * ```ts
 * import { packetPath } from "@corosync/totem";
 *
 * const { reason } = await packetPath();
 * if (reason !== null) console.warn(`The ring takes the slow path: ${reason}`);
 * ```
 */
export async function packetPath(): Promise<PacketPath> {
  const { openDatagramSocket, openssl, reason } = await loadPacketCalls();
  return {
    sockets: openDatagramSocket === null ? "node" : "native",
    crypto: openssl === null ? "node" : "native",
    reason,
  };
}

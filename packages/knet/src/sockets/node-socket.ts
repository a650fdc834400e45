import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import { withoutZone } from "./local-end.ts";
import { setReceiveBuffer } from "./receive-buffer.ts";

/** Where and how one of Node's UDP sockets is bound. */
export interface BindOptions {
  /** The numeric address, with a zone if its scope needs one. */
  readonly address: string;
  readonly port: number;
  /** The size to request for each buffer. The kernel grants at most net.core.rmem_max and wmem_max. */
  readonly bufferBytes: number;
  readonly reuseAddr?: boolean;
}

/**
 * Creates and binds a UDP socket. It takes only numeric addresses and skips the resolver, so it passes a datagram to
 * the kernel before `send` returns.
 * @throws the system's error when the address or port is unavailable
 */
export async function boundSocket({
  address,
  port,
  bufferBytes,
  reuseAddr = false,
}: BindOptions): Promise<Socket> {
  const family = isIPv6(withoutZone(address)) ? 6 : 4;
  const socket = createSocket({
    type: `udp${family}`,
    reuseAddr,
    ipv6Only: family === 6,
    lookup: (name, _options, callback) => callback(null, name, family),
  });
  try {
    const listening = once(socket, "listening");
    socket.bind({ address, port, exclusive: true });
    await listening;
    setReceiveBuffer(socket, bufferBytes);
    socket.setSendBufferSize(bufferBytes);
  } catch (error) {
    socket.close();
    throw error;
  }
  return socket;
}

/** Whether datagrams are waiting for the kernel to accept them. The socket must be open. */
export function isCongested(socket: Socket): boolean {
  // Deno lacks this method. There the sender's flow control alone bounds what is waiting.
  return (socket.getSendQueueCount?.() ?? 0) > 0;
}

/** Resolves when the socket's port is free. */
export function closeSocket(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.close(() => resolve()));
}

import { writeSync } from "node:fs";
import type { Socket } from "node:net";
import { socketDescriptor } from "./socket-peer.ts";

const INTERVAL_MS = 1000;
const NOTHING = new Uint8Array(0);

/**
 * Detects that the peer of a paused socket has disconnected. Node reports the end of a connection only after all data
 * has been read, but a zero-length write fails at once. Writing directly to the file descriptor leaves Node's socket
 * intact, so the remaining data can still be read.
 */
export function noticeLossWhilePaused(socket: Socket, lost: () => void): void {
  const descriptor = socketDescriptor(socket);
  if (descriptor === null) return;
  let timer: NodeJS.Timeout | undefined;
  const stop = () => {
    clearInterval(timer);
    timer = undefined;
  };
  const look = () => {
    try {
      writeSync(descriptor, NOTHING);
    } catch {
      stop();
      lost();
    }
  };
  socket.on("pause", () => {
    timer ??= setInterval(look, INTERVAL_MS).unref();
  });
  socket.on("resume", stop);
  socket.on("close", stop);
}

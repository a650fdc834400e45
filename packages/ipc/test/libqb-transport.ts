import { once } from "node:events";
import { readSync, writeSync } from "node:fs";
import { connect } from "node:net";
import { loadNative } from "@corosync/native";
import type { ClientConnection, ClientLimits } from "../src/index.ts";
import { CsError } from "../src/protocol/cs-error.ts";
import { ConnectionRequestAt, HeadAt } from "../src/protocol/handshake.ts";
import { WORD_BYTES } from "../src/transports/libqb/ring-buffer.ts";
import type { SharedMemory } from "../src/transports/libqb/shared-memory.ts";
import { performHandshake } from "../src/transports/stream/connect.ts";
import type { GetPeerCredentials } from "../src/transports/stream/socket-descriptor.ts";

const systemMemory = (await loadNative())?.shareMemory();

/** Emulates shared memory with file I/O. Both ends run in one thread, so it needs neither atomics nor wake-ups. */
export const memoryOfFiles: SharedMemory = {
  pageBytes: 4096,
  directAccess: false,
  semaphoreShared: 0x80,
  duplicate: (descriptor) => systemMemory!.duplicate(descriptor),
  shareWords(descriptor) {
    const word = new DataView(new ArrayBuffer(WORD_BYTES));
    const add = (at: number, amount: number) => {
      const bytesRead = readSync(descriptor, word, 0, WORD_BYTES, at);
      if (bytesRead !== WORD_BYTES) throw new Error("EFAULT: the file was cut off");
      word.setInt32(0, word.getInt32(0, true) + amount, true);
      writeSync(descriptor, word, 0, WORD_BYTES, at);
    };
    return {
      add,
      clear(at) {
        // Adding nothing throws if the file was truncated, as the real call does.
        add(at, 0);
        writeSync(descriptor, new Uint8Array(WORD_BYTES), 0, WORD_BYTES, at);
      },
      wake: () => undefined,
      memory: () => new ArrayBuffer(0),
      unmap: () => undefined,
    };
  },
};

export const ownCredentials: GetPeerCredentials = () => {
  if (!process.geteuid || !process.getegid) throw new Error("this platform has no user ids");
  return { pid: process.pid, uid: process.geteuid(), gid: process.getegid() };
};

/** Turns our client's connection request into that of a libqb client by zeroing the fields in libqb's padding. */
export function withoutMagic(connectionRequest: Uint8Array): Uint8Array {
  const plain = connectionRequest.slice();
  for (const padding of [HeadAt.magic, HeadAt.version, ConnectionRequestAt.features])
    plain.fill(0, padding, padding + WORD_BYTES);
  return plain;
}

/** Connects the way a libqb client does. */
export async function connectLibqb(
  address: string,
  limits: Partial<ClientLimits> = {},
): Promise<ClientConnection> {
  const socket = connect({ path: address, allowHalfOpen: true });
  await once(socket, "connect").catch((cause: unknown) => {
    throw new CsError("CS_ERR_LIBRARY", "connect", { cause });
  });
  // Only the first write is the connection request, so the replacement of `write` removes itself.
  const write = socket.write.bind(socket) as (bytes: Uint8Array) => boolean;
  socket.write = (connectionRequest: Uint8Array) => {
    Reflect.deleteProperty(socket, "write");
    return write(withoutMagic(connectionRequest));
  };
  return new Promise((resolve, reject) => {
    performHandshake(socket, "connect to test", { address, limits }, (outcome) =>
      outcome instanceof Error ? reject(outcome) : resolve(outcome),
    );
  });
}

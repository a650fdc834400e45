import {
  chmodSync,
  chownSync,
  closeSync,
  fchownSync,
  ftruncateSync,
  mkdtempSync,
  openSync,
  statfsSync,
  writeSync,
} from "node:fs";
import { type PeerCredentials, ROOT_UID } from "../../protocol/connection.ts";
import { Errno } from "../../protocol/errno.ts";
import { encodeLibqbReply, type RingBufferPaths } from "../../protocol/handshake.ts";
import type { LibqbClient, LibqbConnection } from "../../protocol/libqb-acceptor.ts";
import { nodeLoop } from "../node-loop.ts";
import { FileRingBuffer } from "./file-ring-buffer.ts";
import { MappedRingBuffer } from "./mapped-ring-buffer.ts";
import {
  dataFileBytes,
  FRESH_BUFFER_WORD,
  RING_BUFFER_HEADER_BYTES,
  RingBufferHeader,
  WORD_BYTES,
} from "./ring-buffer.ts";
import { removeRingBuffers, ringBufferFiles, SHM_DIRECTORY } from "./ring-buffer-paths.ts";
import { LibqbServerChannel, type RingBuffers } from "./server-channel.ts";
import type { SharedMemory } from "./shared-memory.ts";

/** Creates the shared-memory ring buffers for a libqb client. @throws the system error */
export function createLibqbConnection(
  memory: SharedMemory,
  service: string,
  { id, credentials, maxMessageBytes }: LibqbClient,
): LibqbConnection {
  const buffers = createRingBufferFiles(memory, service, credentials, maxMessageBytes);
  return {
    reply: encodeLibqbReply({ maxMessageBytes, connectionNumber: id, paths: buffers.paths }),
    attach: (socket) => new LibqbServerChannel(socket, buffers, maxMessageBytes, nodeLoop),
    close: () => buffers.close(),
  };
}

/** Ring buffers with the paths by which the client opens them. */
export interface RingBufferFiles extends RingBuffers {
  readonly paths: RingBufferPaths;
}

/**
 * Creates the files of a client's ring buffers, which only its user may open (spec ipc 5.1).
 * @throws the system error
 */
function createRingBufferFiles(
  memory: SharedMemory,
  service: string,
  client: PeerCredentials,
  maxMessageBytes: number,
): RingBufferFiles {
  let freeBytes = freeBytesOf(SHM_DIRECTORY);
  const directory = mkdtempSync(`${SHM_DIRECTORY}/qb-${process.pid}-${client.pid}-`);
  const pathOf = (name: string) => `${directory}/qb-${name}-${service}`;
  const paths: RingBufferPaths = {
    request: pathOf("request"),
    response: pathOf("response"),
    event: pathOf("event"),
  };
  const descriptors: number[] = [];
  const buffers: FileRingBuffer[] = [];
  const mayMap = memory.directAccess && mayKillThisProcess(client);
  const close = () => {
    for (const buffer of buffers) buffer.detach();
    for (const descriptor of descriptors) closeSync(descriptor);
    removeRingBuffers(paths);
  };
  const createFile = (path: string, lengthBytes: number) => {
    // Check for space now: the client allocates the file later, and the daemon would not learn of a failure.
    if (lengthBytes > freeBytes) throw noSpace(path, lengthBytes, freeBytes);
    freeBytes -= lengthBytes;
    const descriptor = openSync(path, "wx+", 0o600);
    descriptors.push(descriptor);
    chownTo(client, (uid, gid) => fchownSync(descriptor, uid, gid));
    ftruncateSync(descriptor, lengthBytes);
    return descriptor;
  };
  const create = (path: string) => {
    const dataBytes = dataFileBytes(maxMessageBytes, memory.pageBytes);
    const wordCount = dataBytes / WORD_BYTES;
    const files = ringBufferFiles(path);
    const header = createFile(files.header, RING_BUFFER_HEADER_BYTES);
    const data = createFile(files.data, dataBytes);
    initRingBuffer(header, data, path, wordCount, memory.semaphoreShared);
    const words = memory.shareWords(header, RING_BUFFER_HEADER_BYTES);
    const buffer = mayMap
      ? new MappedRingBuffer(header, data, words, wordCount, () => memory.shareWords(data, dataBytes))
      : new FileRingBuffer(header, data, words, wordCount);
    buffers.push(buffer);
    return buffer;
  };
  try {
    const request = create(paths.request);
    const response = create(paths.response);
    const event = create(paths.event);
    // Change the owner last: an owner could replace the folder with a link and have the files created elsewhere.
    chmodSync(directory, 0o770);
    chownTo(client, (uid, gid) => chownSync(directory, uid, gid));
    return {
      request,
      response,
      event,
      paths,
      setFlowControl: (word) => request.setFlowControl(word),
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

/** Whether the client could kill this process anyway, because it runs as root or as the same user. */
function mayKillThisProcess({ uid }: PeerCredentials): boolean {
  return uid === ROOT_UID || uid === process.geteuid?.();
}

function freeBytesOf(directory: string): number {
  // The counts are in units of frsize, which Node 26.0 does not report.
  const { blocks, bavail, bsize, frsize = bsize } = statfsSync(directory);
  // A tmpfs without a size limit reports zero blocks.
  return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * frsize;
}

function noSpace(path: string, lengthBytes: number, freeBytes: number): Error {
  const text = `no space for ${path}: it needs ${lengthBytes} bytes, and ${SHM_DIRECTORY} has ${freeBytes} left`;
  return Object.assign(new Error(text), { errno: -Errno.ENOSPC });
}

/** Initializes a new ring buffer the way libqb expects. */
function initRingBuffer(
  header: number,
  data: number,
  path: string,
  wordCount: number,
  semaphoreShared: number,
): void {
  writeWord(data, 0, FRESH_BUFFER_WORD);
  writeWord(header, RingBufferHeader.wordCount, wordCount);
  writeWord(header, RingBufferHeader.referenceCount, 1);
  writeWord(header, RingBufferHeader.semaphoreShared, semaphoreShared);
  const files = ringBufferFiles(path);
  writeSync(header, files.header, RingBufferHeader.headerPath);
  writeSync(header, files.data, RingBufferHeader.dataPath);
}

/** Makes the client the owner. A non-root executive serves only its own user, who already owns the files. */
function chownTo(client: PeerCredentials, change: (uid: number, gid: number) => void): void {
  if (process.geteuid?.() === ROOT_UID) change(client.uid, client.gid);
}

function writeWord(descriptor: number, at: number, value: number): void {
  writeSync(descriptor, new Uint8Array(Uint32Array.of(value).buffer), 0, WORD_BYTES, at);
}

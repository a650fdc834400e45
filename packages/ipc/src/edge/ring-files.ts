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
import type { PeerCredentials } from "../connection.ts";
import { Errno } from "../errno.ts";
import type { RingPaths } from "../handshake.ts";
import { RING_HEADER_BYTES, RingHeader, ringDataBytes } from "../libqb/ring.ts";
import type { Rings } from "../libqb/ring-channel.ts";
import { removeRings } from "./remove-rings.ts";
import { RingFile } from "./ring-file.ts";
import { RingMemory } from "./ring-memory.ts";
import type { SharedMemory } from "./shared-memory.ts";

/** Where C programs and their daemon share memory. */
const PLACE = "/dev/shm";

/** Rings with the paths by which the client opens them. */
export interface RingFiles extends Rings {
  readonly paths: RingPaths;
}

/**
 * Creates the files of a client's rings, which only its user may open (spec ipc 5.1).
 * @throws the system error
 */
export function createRingFiles(
  memory: SharedMemory,
  service: string,
  client: PeerCredentials,
  maxMessageBytes: number,
): RingFiles {
  let freeBytes = freeBytesOf(PLACE);
  const directory = mkdtempSync(`${PLACE}/qb-${process.pid}-${client.pid}-`);
  const pathOf = (name: string) => `${directory}/qb-${name}-${service}`;
  const paths: RingPaths = {
    request: pathOf("request"),
    response: pathOf("response"),
    event: pathOf("event"),
  };
  const descriptors: number[] = [];
  const rings: RingFile[] = [];
  const trusted = memory.touchable && mayEndThisProcess(client);
  const close = () => {
    for (const ring of rings) ring.leave();
    for (const descriptor of descriptors) closeSync(descriptor);
    removeRings(paths);
  };
  const createFile = (path: string, lengthBytes: number) => {
    // Check for space now: the client allocates the file later, and the daemon would not learn of a failure.
    if (lengthBytes > freeBytes) throw noRoom(path, lengthBytes, freeBytes);
    freeBytes -= lengthBytes;
    const descriptor = openSync(path, "wx+", 0o600);
    descriptors.push(descriptor);
    giveTo(client, (uid, gid) => fchownSync(descriptor, uid, gid));
    ftruncateSync(descriptor, lengthBytes);
    return descriptor;
  };
  const create = (path: string) => {
    const dataBytes = ringDataBytes(maxMessageBytes, memory.pageBytes);
    const header = createFile(`${path}-header`, RING_HEADER_BYTES);
    const data = createFile(`${path}-data`, dataBytes);
    writeRing(header, data, path, dataBytes / 4, memory.semaphoreShared);
    const words = memory.shareWords(header, RING_HEADER_BYTES);
    const ring = trusted
      ? new RingMemory(header, data, words, dataBytes / 4, () => memory.shareWords(data, dataBytes))
      : new RingFile(header, data, words, dataBytes / 4);
    rings.push(ring);
    return ring;
  };
  try {
    const request = create(paths.request);
    const response = create(paths.response);
    const event = create(paths.event);
    // Change the owner last: an owner could replace the folder with a link and have the files created elsewhere.
    chmodSync(directory, 0o770);
    giveTo(client, (uid, gid) => chownSync(directory, uid, gid));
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
function mayEndThisProcess({ uid }: PeerCredentials): boolean {
  return uid === 0 || uid === process.geteuid?.();
}

function freeBytesOf(place: string): number {
  const { blocks, bavail, bsize } = statfsSync(place);
  // A tmpfs without a size limit reports zero blocks.
  return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * bsize;
}

function noRoom(path: string, lengthBytes: number, freeBytes: number): Error {
  const text = `no room for ${path}: it needs ${lengthBytes} bytes, and ${PLACE} has ${freeBytes} left`;
  return Object.assign(new Error(text), { errno: -Errno.ENOSPC });
}

/** Initializes a new ring the way libqb expects. */
function writeRing(
  header: number,
  data: number,
  path: string,
  wordCount: number,
  semaphoreShared: number,
): void {
  writeWord(data, 0, 5);
  writeWord(header, RingHeader.wordCount, wordCount);
  writeWord(header, RingHeader.referenceCount, 1);
  writeWord(header, RingHeader.semaphoreShared, semaphoreShared);
  writeSync(header, `${path}-header`, RingHeader.headerPath);
  writeSync(header, `${path}-data`, RingHeader.dataPath);
}

/** Makes the client the owner. A non-root executive serves only its own user, who already owns the files. */
function giveTo(client: PeerCredentials, change: (uid: number, gid: number) => void): void {
  if (process.geteuid?.() === 0) change(client.uid, client.gid);
}

function writeWord(descriptor: number, at: number, value: number): void {
  writeSync(descriptor, new Uint32Array([value]), 0, 4, at);
}

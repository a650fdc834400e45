import { constants, open } from "node:fs/promises";
import { resolve } from "node:path";
import type { NodeStatus } from "@corosync/cmap/internal";
import { ConfigError, type Configuration } from "@corosync/config";
import { changedKeys } from "@corosync/config/internal";
import { AuthkeyError, authkeyFromBytes } from "@corosync/crypto";
import { MAX_AUTHKEY_BYTES, suiteFingerprint } from "@corosync/crypto/internal";
import type { Icmap } from "@corosync/icmap";
import { plainValue } from "@corosync/icmap/internal";
import { strerror } from "@corosync/support";
import { fileOrigin, parseWithoutLookups } from "./configuration-file.ts";

type FileStatus = NonNullable<NodeStatus["file"]>;

const FILE_BYTES_MAX = 1024 * 1024;
/** The keys whose values in the map are rewritten or hidden. They are compared with the file that was loaded. */
const AS_LOADED = /^(resources\.|totem\.key$)/;

/**
 * Returns a function that compares the files on disk with what the daemon runs with, for its report. It never blocks,
 * and while a disk does not answer, later calls wait for the same read.
 */
export function fileComparison(
  path: string,
  map: Icmap,
): (running: Configuration, keyFingerprint: number) => Promise<FileStatus> {
  let pending: Promise<FileStatus> | null = null;
  const compare = async (running: Configuration, keyFingerprint: number): Promise<FileStatus> => {
    const compared = await compareFile(path, running, map);
    const keyError = await compareKey(running, keyFingerprint);
    pending = null;
    return { path, notLoaded: [], error: null, keyError, ...compared };
  };
  return (running, keyFingerprint) => {
    pending ??= compare(running, keyFingerprint);
    return pending;
  };
}

async function compareFile(path: string, { cmap }: Configuration, map: Icmap): Promise<Partial<FileStatus>> {
  try {
    const main = { path, content: await readStart(path, FILE_BYTES_MAX) };
    if (main.content.length === FILE_BYTES_MAX) return {};
    const running = (key: string) => {
      const live = map.has(key) && !AS_LOADED.test(key) ? map.get(key) : undefined;
      // A reload deletes a removed key from the map even if its value stays in force until a restart.
      const value = live ?? (key.startsWith("logging.") ? undefined : cmap.get(key));
      return value && String(plainValue(value));
    };
    const changed = changedKeys(
      parseWithoutLookups(main),
      running,
      cmap.keys().filter((key) => cmap.position(key) !== undefined),
    ).filter((key) => !key.startsWith("uidgid."));
    const { digest, isCommitted } = await fileOrigin(path, Buffer.from(main.content).toString());
    return { notLoaded: changed.slice(0, 20), origin: { digest: digest.slice(0, 8), isCommitted } };
  } catch (error) {
    // The message of a syntax error may quote a line, which could hold the key.
    return { error: error instanceof ConfigError ? "it has a syntax error" : strerror(error) };
  }
}

async function compareKey({ crypto, system }: Configuration, fingerprint: number): Promise<string | null> {
  const { keySource, cipher, hash } = crypto;
  if (keySource.from !== "file") return null;
  const path = resolve(system.stateDirectory, keySource.path);
  let content: Uint8Array | null = null;
  try {
    content = await readStart(path, MAX_AUTHKEY_BYTES);
    const key = authkeyFromBytes(content, path);
    const isSame = suiteFingerprint({ cipher, hash, key }) === fingerprint;
    key.wipe();
    return isSame ? null : `${path} is not the key that the daemon runs with`;
  } catch (error) {
    return error instanceof AuthkeyError ? error.message : `${path}: ${strerror(error)}`;
  } finally {
    content?.fill(0);
  }
}

async function readStart(path: string, bytesMax: number): Promise<Uint8Array> {
  const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const bytes = new Uint8Array(Math.min((await file.stat()).size, bytesMax));
    const { bytesRead } = await file.read(bytes, 0, bytes.length, 0);
    return bytes.subarray(0, bytesRead);
  } finally {
    await file.close();
  }
}

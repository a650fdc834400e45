import { constants, open } from "node:fs/promises";
import { resolve } from "node:path";
import type { NodeStatus } from "@corosync/cmap/internal";
import { ConfigError, type ConfigMap, type Configuration } from "@corosync/config";
import { ASSUMED_FILES, changedKeys, hostEnvironment } from "@corosync/config/internal";
import { AuthkeyError, authkeyFromBytes } from "@corosync/crypto";
import { MAX_AUTHKEY_BYTES, suiteFingerprint } from "@corosync/crypto/internal";
import type { LoadedFile } from "@corosync/executive/internal";
import type { Icmap } from "@corosync/icmap";
import { abortable, strerror } from "@corosync/support";
import { startError } from "../config-check/start-faults.ts";
import { parseWithoutLookups } from "./configuration-file.ts";
import { fileProvenance } from "./file-store.ts";

type FileStatus = NonNullable<NodeStatus["file"]>;
type Preview = (loaded: LoadedFile, file: ConfigMap) => Promise<Partial<FileStatus>>;

const FILE_BYTES_MAX = 1024 * 1024;
/** The report has little room, and a refusal may name every address of the nodelist. */
const REFUSAL_CHARACTERS_MAX = 400;
/** The node sends its report after 500 ms, with or without the comparison. */
const LOOKUP_TIMEOUT_MS = 200;
/** The keys whose values in the map are rewritten or hidden. They are compared with the file that was loaded. */
const AS_LOADED = /^(resources\.|totem\.key$)/;

/**
 * Returns a function that compares the files on disk with what the daemon runs with, for its report. It never blocks,
 * and while a disk does not answer, later calls wait for the same read.
 */
export function fileComparison(
  path: string,
  map: Icmap,
): (loaded: LoadedFile, keyFingerprint: number) => Promise<FileStatus> {
  let pending: Promise<FileStatus> | null = null;
  const preview = timelyPreview();
  const compare = async (loaded: LoadedFile, keyFingerprint: number): Promise<FileStatus> => {
    const compared = await compareFile(path, loaded, map, preview);
    const keyError = await compareKey(loaded.running, keyFingerprint);
    pending = null;
    return { path, notLoaded: [], error: null, keyError, ...compared };
  };
  return (loaded, keyFingerprint) => {
    pending ??= compare(loaded, keyFingerprint);
    return pending;
  };
}

async function compareFile(
  path: string,
  loaded: LoadedFile,
  map: Icmap,
  preview: Preview,
): Promise<Partial<FileStatus>> {
  try {
    const main = { path, content: await readStart(path, FILE_BYTES_MAX) };
    if (main.content.length === FILE_BYTES_MAX) return {};
    const file = parseWithoutLookups(main);
    const changed = changedKeys(inForce(loaded.running, map, file), file).filter(
      (key) => !key.startsWith("uidgid."),
    );
    const { digest, isCommitted } = await fileProvenance(path, Buffer.from(main.content).toString());
    return {
      notLoaded: [...new Set([...changed.slice(0, 20), ...loaded.restartKeys])],
      origin: { digest: digest.slice(0, 8), isCommitted },
      ...(changed.length === 0 ? { restartKeys: [...loaded.restartKeys] } : await preview(loaded, file)),
    };
  } catch (error) {
    // The message of a syntax error may quote a line, which could hold the key.
    return { error: error instanceof ConfigError ? "the file has a syntax error" : strerror(error) };
  }
}

/** Returns the keys that the daemon has loaded, with the values that clients have given them or those of `file` since. */
function inForce({ cmap }: Configuration, map: Icmap, file: ConfigMap): ConfigMap {
  const keys = cmap.copy();
  for (const key of [...cmap.keys(), ...file.keys()].filter((one) => !AS_LOADED.test(one))) {
    if (map.has(key)) keys.set(key, map.get(key)!, cmap.position(key) ?? file.position(key));
    // A reload deletes any other removed key from the map even if its value stays in force until a restart.
    else if (key.startsWith("logging.")) keys.delete(key);
  }
  return keys;
}

/** Returns a preview that is empty if the name service is slow. It starts no lookups while earlier ones are pending. */
function timelyPreview(): Preview {
  let pending: ReturnType<Preview> | null = null;
  return async (loaded, file) => {
    if (pending !== null) return {};
    pending = previewReload(loaded, file).finally(() => {
      pending = null;
    });
    const timeout = AbortSignal.timeout(LOOKUP_TIMEOUT_MS);
    return abortable(pending, timeout).catch((error) => {
      if (error !== timeout.reason) throw error;
      return {};
    });
  };
}

/** Asks what a start and a reload would do. No key, log file or package is opened, because that would block. */
async function previewReload(loaded: LoadedFile, file: ConfigMap): Promise<Partial<FileStatus>> {
  const environment = { ...(await hostEnvironment(file, { allowUnresolved: true })), ...ASSUMED_FILES };
  const error = startError(file, environment, []);
  if (error !== null) return { error: error.slice(0, REFUSAL_CHARACTERS_MAX) };
  const plan = loaded.preview(file, environment);
  if (plan.configuration !== null) return { restartKeys: [...plan.fixed] };
  return { refusal: { error: plan.error.slice(0, REFUSAL_CHARACTERS_MAX), remedy: plan.remedy } };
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
    return isSame ? null : `${path} does not contain the key that the daemon is using`;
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

import type { OutOfBandChannel } from "@corosync/virtual-synchrony/internal";
import type { EncryptedKeys, FileCheck, FileStamp } from "./messages.ts";
import type { RolloutReason } from "./reasons.ts";

/** A corosync.conf and its stamp. */
export interface StampedFile {
  readonly text: string;
  readonly stamp: FileStamp;
}

/** A file that a node has agreed to install. */
export interface StagedFile {
  readonly digest: string;
  /** The digest of the only corosync.conf that it may replace. */
  readonly replaces: string;
}

/**
 * The corosync.conf of a node. Operations take effect in the order of their calls. Each calls `done` once, in the same
 * or a later turn, with null or with the reason for its failure.
 */
export interface ConfigurationStore {
  /** The path of the file, for messages. */
  readonly path: string;
  /** The file that the node last started with, reloaded or installed. A file that is only loaded does not count. */
  readonly running: StampedFile;
  /** The file that is staged and neither installed nor discarded, also from before a restart. */
  readonly staged: StagedFile | null;
  /** Returns the SHA-256 of a text, in hexadecimal. */
  digest(text: string): string;
  /** Checks that the node could reload a text and start with it, and with `hasKey` that it could replace its authkey. */
  check(text: string, done: (check: FileCheck) => void, hasKey?: boolean): void;
  /**
   * Writes a text beside corosync.conf and syncs it.
   * @param replaces see `StagedFile`
   * @param keys a new authkey, which `load`, `install` and `discard` then treat as a part of this text
   */
  stage(text: string, replaces: string, done: (error: string | null) => void, keys?: EncryptedKeys): void;
  /** Deletes the staged file, if there is one. */
  discard(): void;
  /** Reloads the node from a text, without reading or writing corosync.conf. Later reloads use it too. */
  load(text: string, done: (error: string | null) => void): void;
  /**
   * Makes the staged file the node's corosync.conf, atomically, and keeps the old one. `running` changes at once.
   * It fails if corosync.conf is no longer the file that the staged one may replace.
   * @param replaced the digest of the file that the change was planned for, or null if that is not known
   */
  install(file: StampedFile, replaced: string | null, done: (error: string | null) => void): void;
  /** Records that the ring with this sequence has committed the file that the node runs with. */
  markCommitted(sequence: number): void;
}

/** What the rollout service uses of its node. */
export interface RolloutEnvironment {
  readonly store: ConfigurationStore;
  /** How well the ring's packets are protected. During a change of the key, the weaker of both settings counts. */
  protection(): "none" | "authenticated" | "encrypted";
  /** Whether a change of key, cipher or hash waits for a member. */
  isKeyChanging(): boolean;
  /** The other nodes of the nodelist. */
  peers(): readonly number[];
  /** The channel beside the ring. It is first asked for when the service starts. */
  channel(): OutOfBandChannel;
  /** Leaves the ring and exits, because this node has been removed. */
  stop(): void;
}

/** Whether a corosync.conf holds the cluster's key itself, or has a setting of that length commented out. */
export function hasInlineKey(text: string): boolean {
  return /^[ \t]*(totem\.)?key[ \t]*:|#[ \t]*(totem\.)?key[ \t]*:.{127}|key[ \t]*:[ \t]*\S{127}/m.test(text);
}

/** Returns why a file may not travel between the nodes, or null if it may. */
export function refusalToTransfer(environment: RolloutEnvironment, text: string): RolloutReason | null {
  const protection = environment.protection();
  if (protection === "none") return { code: "notAuthenticated" };
  return protection === "authenticated" && hasInlineKey(text) ? { code: "keyNotEncrypted" } : null;
}

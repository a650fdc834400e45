import type { OutOfBandChannel } from "@corosync/virtual-synchrony/internal";
import type { EncryptedKeys, FileCheck, FileStamp } from "./messages.ts";
import type { RolloutReason } from "./reasons.ts";

/** The text of a corosync.conf, with the stamp (version, digest and ring sequence number) that identifies it. */
export interface StampedFile {
  readonly text: string;
  readonly stamp: FileStamp;
}

/** A new corosync.conf that a node has written to disk and agreed to install, but has not installed yet. */
export interface StagedFile {
  readonly digest: string;
  /**
   * The digest of the corosync.conf that the staged file may replace. The staged file must not replace any other file.
   */
  readonly replaces: string;
}

/**
 * The operations on a node's corosync.conf that a cluster-wide configuration change (a rollout) needs.
 *
 * Operations take effect in the order in which they are called. Each operation calls `done` once, either synchronously
 * or later, with null on success or with the reason for the failure.
 */
export interface ConfigurationStore {
  /** The path of corosync.conf, for use in messages. */
  readonly path: string;
  /**
   * The file that the node most recently started with, reloaded or installed. A text that was only tried with `load`
   * does not count.
   */
  readonly running: StampedFile;
  /**
   * The file that has been staged but neither installed nor discarded, even if it was staged before a restart. Null if
   * there is no such file.
   */
  readonly staged: StagedFile | null;
  /** Returns the SHA-256 of a text, in hexadecimal. */
  digest(text: string): string;
  /**
   * Checks that the node could both reload `text` as its corosync.conf and start with it. If `hasKey` is true, also
   * checks that the node could replace its authkey file. The error is `NOT_ACCEPTED` if the corosync.conf on the disk
   * does not allow its own replacement.
   */
  check(text: string, done: (check: FileCheck) => void, hasKey?: boolean): void;
  /**
   * Stages a new file: writes `text` next to corosync.conf, and flushes it to disk.
   *
   * @param replaces the digest of the only corosync.conf that the staged file may replace
   * @param keys a new authkey, which `load`, `install` and `discard` then handle together with the staged file
   */
  stage(text: string, replaces: string, done: (error: string | null) => void, keys?: EncryptedKeys): void;
  /** Deletes the staged file, if there is one. */
  discard(): void;
  /**
   * Reloads the node's configuration from `text`, without reading or writing corosync.conf. Later reloads use this text
   * too.
   */
  load(text: string, done: (error: string | null) => void): void;
  /**
   * Atomically replaces the node's corosync.conf with the staged file, and keeps a copy of the old file. `running`
   * changes immediately. The operation fails if corosync.conf is no longer the file that the staged file may replace.
   *
   * @param replaced the digest of the file that the change was planned for, or null if that is not known
   */
  install(file: StampedFile, replaced: string | null, done: (error: string | null) => void): void;
  /** Records that the node's running file was committed by the ring with this sequence number. */
  markCommitted(sequence: number): void;
}

/** The parts of a node that the rollout service uses. That service changes corosync.conf on all members together. */
export interface RolloutEnvironment {
  readonly store: ConfigurationStore;
  /**
   * Returns true if the configuration that the node has loaded from its file lets the service replace the node's files.
   * The answer must not come from the configuration map, to which clients can write.
   */
  acceptsFiles(): boolean;
  /**
   * Returns how the ring's packets are protected. During a key change, returns the weaker of the old and the new
   * protection.
   */
  protection(): "none" | "authenticated" | "encrypted";
  /** Returns true if a change of key, cipher or hash is waiting for a member. */
  isKeyChanging(): boolean;
  /** Returns the ids of the other nodes in the nodelist. */
  peers(): readonly number[];
  /**
   * Returns the out-of-band channel, which carries messages directly between nodes, outside the ring. The first call is
   * made when the service starts.
   */
  channel(): OutOfBandChannel;
  /** Leaves the ring and exits. Called when this node has been removed from the cluster. */
  stop(): void;
}

/** The error in the vote of a node that accepts no files. corosync-cluster recognizes such a node by this text. */
export const NOT_ACCEPTED = 'corosync.conf does not have "accept_remote_config: yes" in its system section';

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

import { rename, rm } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import type { EncryptedKeys } from "@corosync/cfg/internal";
import { readAuthkey } from "@corosync/config";
import { type Authkey, AuthkeyError } from "@corosync/crypto";
import { KeyRecipient, suiteFingerprint } from "@corosync/crypto/internal";
import type { StoreHost } from "@corosync/executive/internal";
import { syncDirectory } from "@corosync/support/system";
import { checkReplaceable, STAGED, targetOf, writeStaged } from "./staged-file.ts";

/** The authkey of a running daemon, as far as a rollout replaces it. Calls must not overlap. */
export class KeyFile {
  /** Made when first needed, because OpenSSL may refuse it, as in FIPS mode. */
  #recipient: KeyRecipient | null = null;
  readonly #host: StoreHost;
  /** The staged key, and the text of corosync.conf that it came with. */
  #next: { readonly key: Authkey; readonly text: string } | null = null;

  constructor(host: StoreHost) {
    this.#host = host;
  }

  /** The key for which a new authkey must be encrypted, once `check` has passed. */
  get publicKey(): string | undefined {
    return this.#recipient?.publicKey;
  }

  /** Returns the key that came with a text of corosync.conf, or null if it came with none. */
  keyOf(text: string): Authkey | null {
    return this.#next?.text === text ? this.#next.key : null;
  }

  /** @throws Error that says why this node cannot take a new key */
  async check(): Promise<void> {
    const path = await this.#requireTarget();
    try {
      await checkReplaceable(path);
      // A rollback reloads the key file, so another key in it would split this node off.
      const { cipher, hash } = this.#host.running().crypto;
      const { key } = readAuthkey(path);
      const fingerprint = suiteFingerprint({ cipher, hash, key });
      key.wipe();
      if (fingerprint !== this.#host.fingerprint())
        throw new Error(
          "the key file differs from the key that the daemon is using, so a failed change could not be rolled back. " +
            'Give all nodes the same key file, and run "corosync-cfgtool -R"',
        );
      this.#requireRecipient();
    } catch (error) {
      // Like an error of the file system, this one names its file, so that the report does not blame corosync.conf.
      throw error instanceof Error ? Object.assign(error, { path }) : error;
    }
  }

  /**
   * Writes this node's copy of a new key beside the present one.
   * @throws AuthkeyError if `keys` has no copy that was encrypted for `publicKey`
   */
  async stage(text: string, keys: EncryptedKeys): Promise<void> {
    const path = await this.#requireTarget();
    const recipient = this.#requireRecipient();
    const encrypted = keys[recipient.publicKey];
    if (encrypted === undefined) throw new AuthkeyError("the new key cannot be decrypted");
    const key = recipient.decrypt(encrypted);
    this.#next = { key, text };
    const bytes = key.withBytes((content) => content.slice());
    await writeStaged(path, bytes, 0o600).finally(() => bytes.fill(0));
    await syncDirectory(dirname(path));
  }

  /** Replaces the present key, if a new one came with this text. No copy of the old key is kept. */
  async install(text: string): Promise<void> {
    if (this.keyOf(text) === null) return;
    const path = await this.#requireTarget();
    await rename(path + STAGED, path);
    await syncDirectory(dirname(path));
  }

  /** Deletes a staged key, also one from before a restart. */
  async discard(): Promise<void> {
    this.#next?.key.wipe();
    this.#next = null;
    const path = await this.#target();
    if (path !== null) await rm(path + STAGED, { force: true });
  }

  #requireRecipient(): KeyRecipient {
    this.#recipient ??= newRecipient();
    return this.#recipient;
  }

  async #requireTarget(): Promise<string> {
    const path = await this.#target();
    if (path === null) throw new Error("this node does not take its key from a file");
    return path;
  }

  /** Returns the path of the key file, with links resolved, or null if the key does not come from a file. */
  async #target(): Promise<string | null> {
    const { crypto, system } = this.#host.running();
    const source = crypto.keySource;
    return source.from === "file" ? await targetOf(resolve(system.stateDirectory, source.path)) : null;
  }
}

function newRecipient(): KeyRecipient {
  try {
    return new KeyRecipient();
  } catch (cause) {
    throw new Error(`a new key must be copied by hand, because OpenSSL refuses X25519 (${cause})`, { cause });
  }
}

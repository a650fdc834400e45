import type { ReloadOutcome } from "@corosync/cfg/internal";
import { BLOCKED_CRYPTO_KEYS } from "@corosync/cmap/internal";
import { ConfigError, type ConfigMap, type Configuration } from "@corosync/config";
import {
  type ConfigEnvironment,
  type ConfigurationReading,
  knetLinks,
  NodeReload,
  type PreparedChange,
  type ReloadPreview,
  ReloadRefusal,
  type ReloadReport,
  type ReloadTarget,
  ringMembers,
} from "@corosync/config/internal";
import { AuthkeyError, CipherSuiteError } from "@corosync/crypto";
import type { Icmap } from "@corosync/icmap";
import { CompressionError } from "@corosync/knet";
import { strerror } from "@corosync/support";
import type { Member, TotemConfig } from "@corosync/totem";
import type { TotemDriver } from "@corosync/totem/internal";
import type { ExecutiveLog } from "../rare-log.ts";
import { isKnet } from "./knet-control.ts";
import { knetCompression, readSuite } from "./node-configuration.ts";
import type { ReloadPlatform } from "./platform.ts";
import type { RingCrypto } from "./ring-crypto.ts";
import { UntilRestart } from "./until-restart.ts";

/** The parts of a node that a reload changes. */
interface ReloadableNode {
  readonly map: Icmap;
  readonly ring: TotemDriver;
  /** Null for a ring without an envelope. */
  readonly crypto: RingCrypto | null;
  setMemberList(members: readonly Member[]): Promise<void>;
  reconfigureRing(config: TotemConfig): void;
}

/** Reads corosync.conf again and applies it to a running node: its map, members, links, timeouts, key and log. */
export class Reloader implements ReloadTarget {
  readonly #node: ReloadableNode;
  readonly #platform: ReloadPlatform;
  readonly #reload: NodeReload;
  readonly #untilRestart: UntilRestart;
  /**
   * Adds a failure to the report of the last reload. That members hold up its key change becomes known only later, and is
   * reported once, so this is null afterwards, and also before the first reload.
   */
  #reportBlocked: ((text: string) => void) | null = null;

  /** @param started the configuration that the ring and the services were started with */
  constructor(
    node: ReloadableNode,
    readonly started: Configuration,
    platform: ReloadPlatform,
    readonly log: ExecutiveLog,
  ) {
    this.#node = node;
    this.#platform = platform;
    this.#reload = new NodeReload(node.map, started, this);
    this.#untilRestart = new UntilRestart(started);
  }

  /** The configuration that the node runs with. */
  get running(): Configuration {
    return this.#reload.running;
  }

  /** The members of the ring, with the addresses that their names have now. */
  get members(): readonly Member[] {
    return this.#node.ring.members;
  }

  /** The keys that a reload has put into the map, but that take effect only at the next start. */
  get restartKeys(): readonly string[] {
    return this.#untilRestart.keys(this.running);
  }

  /** Reads the file synchronously. If it contains names, the reload continues once they are resolved. */
  reload(done: (outcome: ReloadOutcome) => void): void {
    const finish = ({ ok }: ReloadReport): void => {
      this.#platform.reloaded?.(ok ? this.running : null);
      done({ error: ok ? null : "CS_ERR_INVALID_PARAM", pendingSuite: this.#node.crypto?.pending ?? null });
    };
    const reloadWith = ({ files, environment }: ConfigurationReading) =>
      finish(this.#reload.reload(files, environment));
    const refuse = (error: unknown): void => {
      if (!(error instanceof ConfigError)) throw error;
      finish(this.#reload.unreadable(error.message));
    };
    this.#reload.begin();
    let reading: ConfigurationReading | Promise<ConfigurationReading>;
    try {
      reading = this.#platform.readConfiguration();
    } catch (error) {
      refuse(error);
      return;
    }
    if (reading instanceof Promise) void reading.then(reloadWith, refuse);
    else reloadWith(reading);
  }

  /** Returns what a reload would do. `fixed` lists all changed keys that take effect only at the next start. */
  preview(files: ConfigMap, environment: ConfigEnvironment): ReloadPreview {
    const preview = this.#reload.preview(files, environment);
    const { configuration } = preview;
    if (configuration === null) return preview;
    return { configuration, fixed: [...preview.fixed, ...this.#untilRestart.keys(configuration)] };
  }

  startError(files: ConfigMap, environment: ConfigEnvironment): string | null {
    // The state directory in use is not examined again, because its disk may hang.
    const isMoved = files.string("system.state_dir") !== this.running.cmap.string("system.state_dir");
    const host = isMoved ? environment : { ...environment, checkDirectory: () => null };
    return this.#platform.startError?.(files, host) ?? null;
  }

  prepare(next: Configuration, running: Configuration): PreparedChange {
    const acceptKey = this.#prepareKey(next);
    const compress = this.#prepareCompression(next);
    // A file with invalid log settings inherits the running ones. They are not applied again, because that could undo
    // changes made at run time.
    const newLogging = next.logging !== running.logging;
    return {
      restartKeys: this.#untilRestart.keys(next),
      apply: (failed) => {
        this.#applyRing(next, failed);
        acceptKey();
        this.#reportBlocked = failed;
        this.publishCrypto();
        compress();
        this.#untilRestart.applied(next);
        return newLogging ? this.#applyLogging(next) : [];
      },
    };
  }

  /**
   * Makes the map show the cipher and hash that packets are sent with. They differ from those of the file until all
   * members have loaded the new ones.
   */
  publishCrypto(): void {
    const { map, crypto } = this.#node;
    if (crypto === null) return;
    const { running } = this;
    for (const part of ["cipher", "hash"] as const) {
      const key = `totem.crypto_${part}`;
      const value =
        crypto.inUse[part] === running.crypto[part] ? running.cmap.string(key) : crypto.inUse[part];
      if (value === undefined) map.delete(key);
      else if (value !== map.string(key)) map.setString(key, value);
    }
    // With udp and udpu, secauth stays in effect when it is removed from the file, so it is put back into the map.
    const secauth = running.cmap.string("totem.secauth");
    if (secauth !== undefined) map.setString("totem.secauth", secauth);
    const isWaiting = crypto.pending !== null && crypto.pending !== crypto.fingerprint;
    if (!isWaiting) for (const key of Object.values(BLOCKED_CRYPTO_KEYS)) map.delete(key);
  }

  /** Names the members that have not loaded the new key, in the map and to the program that requested the reload. */
  cryptoBlocked(nodeIds: readonly number[]): void {
    const { map, crypto } = this.#node;
    if (crypto === null) return;
    const { cipher, hash } = crypto.inUse;
    map.setString(BLOCKED_CRYPTO_KEYS.inUse, `${cipher}/${hash}`);
    map.setString(BLOCKED_CRYPTO_KEYS.nodeIds, nodeIds.join(" "));
    if (this.#reportBlocked === null) return;
    const effect =
      cipher === "none"
        ? "Packets are still not encrypted"
        : `Packets still use ${cipher}/${hash} with the old key`;
    const text = `${effect}: the new key, cipher or hash has not been loaded by node ${nodeIds.join(", ")}. Give all nodes the same authkey and corosync.conf, and reload again`;
    this.log("CFG", "error", text);
    this.#reportBlocked(text);
    this.#reportBlocked = null;
  }

  /** @throws ReloadRefusal when the configured compression is not available */
  #prepareCompression(next: Configuration): () => void {
    const { transport } = this.#node.ring;
    if (!isKnet(transport)) return () => undefined;
    try {
      return transport.knet.prepareCompression(knetCompression(next));
    } catch (error) {
      if (!(error instanceof CompressionError)) throw error;
      throw new ReloadRefusal("validation", error.message);
    }
  }

  /** @throws ReloadRefusal when the key cannot be loaded or used */
  #prepareKey(next: Configuration): () => void {
    try {
      const suite = readSuite(next, this.#platform.readKeyFile, (text) => this.log("CFG", "warning", text));
      try {
        return this.#node.crypto?.prepare(suite) ?? (() => undefined);
      } finally {
        suite.key?.wipe();
      }
    } catch (error) {
      if (!(error instanceof AuthkeyError || error instanceof CipherSuiteError)) throw error;
      throw new ReloadRefusal("crypto", error.message);
    }
  }

  #applyRing(next: Configuration, failed: (text: string) => void): void {
    const { ring } = this.#node;
    for (const { linkNumber } of next.links) this.log("TOTEM", "info", `Configuring link ${linkNumber}`);
    // The links come first, because they take effect with the next member list.
    if (isKnet(ring.transport)) ring.transport.setLinks(knetLinks(next));
    // When nodes discover each other, the ring knows more members than the file lists.
    if (next.membersListed) {
      this.#node.setMemberList(ringMembers(next)).catch((error: unknown) => {
        const text = `The member list could not be applied: ${strerror(error)}`;
        this.log("TOTEM", "error", text);
        failed(text);
      });
    }
    this.#node.reconfigureRing(next.totem);
  }

  /** Gives knet the MTU settings that the map shows as effective, after a program has written one. */
  applyMtu(): void {
    const { ring, map } = this.#node;
    if (!isKnet(ring.transport)) return;
    ring.transport.setLinks(knetLinks(this.running, map));
    // New links take effect only with the next member list, so the present one is set again.
    ring.transport.setMemberList(ring.members).catch((error: unknown) => {
      this.log("TOTEM", "error", `The MTU settings could not be applied: ${strerror(error)}`);
    });
  }

  #applyLogging({ logging }: Configuration): readonly string[] {
    const failure = this.#platform.applyLogging(logging);
    if (failure === null) return [];
    const text = `The log settings were not changed: ${failure}`;
    this.log("CFG", "error", text);
    return [text];
  }
}

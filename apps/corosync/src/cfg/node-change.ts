import { strerror } from "@corosync/codec";
import {
  type Configuration,
  knetLinks,
  type LogSettings,
  type PreparedChange,
  ReloadRefusal,
  type ReloadTarget,
  ringMembers,
} from "@corosync/config";
import { AuthkeyError, CipherSuiteError } from "@corosync/crypto";
import { CompressionError } from "@corosync/knet";
import { KnetTransport, type TotemDriver } from "@corosync/totem";
import { DaemonExit } from "../daemon-exit.ts";
import { knetCompression } from "../knet-compression.ts";
import type { LogSystem } from "../logging/log-system.ts";
import type { RingCrypto } from "./ring-crypto.ts";
import { envelopeOf, readRingKey, suiteOf } from "./ring-key.ts";
import { UntilRestart } from "./until-restart.ts";

/** The parts of a daemon that a reload changes. */
export interface ChangingNode {
  readonly logs: LogSystem;
  ring(): TotemDriver;
  /** Null for a ring without encryption. */
  readonly crypto: RingCrypto | null;
  /** @throws DaemonExit when a log file cannot be opened; the old settings stay in effect */
  applyLogging(settings: LogSettings): void;
}

/** Changes a running daemon to another configuration. */
export class NodeChange implements ReloadTarget {
  readonly #node: ChangingNode;
  readonly #untilRestart: UntilRestart;

  /** @param started the configuration that the ring and the services were started with */
  constructor(node: ChangingNode, started: Configuration) {
    this.#node = node;
    this.#untilRestart = new UntilRestart(started);
  }

  log(subsystem: "CFG" | "TOTEM", level: "error" | "warning" | "notice" | "info", text: string): void {
    this.#node.logs.subsystem(subsystem)(level, text);
  }

  prepare(next: Configuration, running: Configuration): PreparedChange {
    const acceptKey = this.#prepareKey(next);
    const compress = this.#prepareCompression(next);
    // Invalid log settings are replaced by those of the previous file. Applying these could undo run-time changes.
    const newLogging = next.logging !== running.logging;
    return {
      apply: (failed) => {
        this.#applyRing(next, failed);
        acceptKey();
        compress();
        for (const text of next.riskWarnings) this.log("CFG", "warning", text);
        return [...this.#tellUntilRestart(next), ...(newLogging ? this.#applyLogging(next) : [])];
      },
    };
  }

  /** @throws ReloadRefusal when the configured compression is not available */
  #prepareCompression(next: Configuration): () => void {
    const { transport } = this.#node.ring();
    if (!(transport instanceof KnetTransport)) return () => undefined;
    try {
      return transport.knet.prepareCompression(knetCompression(next));
    } catch (error) {
      if (!(error instanceof CompressionError)) throw error;
      throw new ReloadRefusal("validation", error.message);
    }
  }

  /** @throws ReloadRefusal when the key cannot be loaded or used */
  #prepareKey(next: Configuration): () => void {
    const { crypto } = this.#node;
    try {
      const key = readRingKey(next, (text) => this.log("CFG", "warning", text));
      // Only knet can turn encryption on or off at run time.
      if (crypto === null || (key === null && crypto.kind.format !== "knet")) {
        key?.wipe();
        return () => undefined;
      }
      try {
        const { cipher, hash } = next.crypto;
        const suite = { cipher, hash, key };
        return crypto.prepare(suiteOf(suite), () => envelopeOf(suite, crypto.kind));
      } finally {
        key?.wipe();
      }
    } catch (error) {
      if (!(error instanceof AuthkeyError || error instanceof CipherSuiteError)) throw error;
      throw new ReloadRefusal("crypto", error.message);
    }
  }

  #applyRing(next: Configuration, failed: (text: string) => void): void {
    const ring = this.#node.ring();
    for (const { linkNumber } of next.links) this.log("TOTEM", "info", `Configuring link ${linkNumber}`);
    if (ring.transport instanceof KnetTransport) ring.transport.setLinks(knetLinks(next));
    // When nodes discover each other, the ring knows more members than the file lists.
    if (next.membersListed) {
      ring.setMemberList(ringMembers(next)).catch((error: unknown) => {
        const text = `The member list could not be applied: ${strerror(error)}`;
        this.log("TOTEM", "error", text);
        failed(text);
      });
    }
    // The reload runs inside a delivery, which must finish with the values it started with.
    queueMicrotask(() => ring.totem.reconfigure(next.totem));
  }

  /** Returns the changes that need a restart, and logs them, since on most nodes no client awaits the result. */
  #tellUntilRestart(next: Configuration): readonly string[] {
    const keys = this.#untilRestart.keys(next);
    for (const key of keys) {
      this.log("CFG", "notice", `Modified entry '${key}' in corosync.conf takes effect at the next start`);
    }
    return keys.length === 0 ? [] : [`take effect at the next start: ${keys.join(", ")}`];
  }

  #applyLogging({ logging }: Configuration): readonly string[] {
    try {
      this.#node.applyLogging(logging);
      return [];
    } catch (error) {
      if (!(error instanceof DaemonExit)) throw error;
      const text = `The log settings stay as they were: ${error.message}`;
      this.log("CFG", "error", text);
      return [text];
    }
  }
}

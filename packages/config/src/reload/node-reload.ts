import type { Icmap } from "@corosync/icmap";
import { MAX_VALUE_BYTES, stringValue } from "@corosync/icmap/internal";
import type { ConfigMap } from "../config-map.ts";
import { type Configuration, type RingMember, ringMembers } from "../evaluation/configuration.ts";
import type { ConfigEnvironment } from "../evaluation/environment.ts";
import type { ReloadStage } from "./evaluate-reload.ts";
import { FixedKeys } from "./fixed-keys.ts";
import { RELOAD_BEHAVIOUR, type ReloadBehaviour } from "./reload-behaviour.ts";
import { ownAddressChanges, planReload, type ReloadPlan } from "./reload-plan.ts";

const ERROR_KEY = "config.reload_error_message";
/** The values of `config.reload_status`. */
export const CS_OK = 1;
export const CS_ERR_INVALID_PARAM = 7;

const FAILURES: Readonly<Record<ReloadStage, string>> = {
  interfaces: "Cannot configure new interface definitions",
  crypto: "Crypto configuration is not valid",
  validation: "Configuration is not valid",
};

/** A change that has been prepared and can no longer be refused. */
export interface PreparedChange {
  /**
   * Applies the change.
   * @param failed called with failures that become known later
   * @returns descriptions of the parts that could not be applied
   */
  apply(failed: (text: string) => void): readonly string[];
}

/** The parts of a node that change with its configuration, besides the map. */
export interface ReloadTarget {
  /** The members of the ring, with the addresses that their names have now. Default: those of the configuration. */
  readonly members?: readonly RingMember[];
  /**
   * Gets everything ready for a configuration, and changes nothing.
   * @throws ReloadRefusal when that is not possible
   */
  prepare(next: Configuration, running: Configuration): PreparedChange;
  /** Writes a line of the log. */
  log(subsystem: "CFG" | "TOTEM", level: "error" | "warning" | "notice" | "info", text: string): void;
}

/** Thrown when a configuration cannot be prepared. The message gives the reason in one sentence. */
export class ReloadRefusal extends Error {
  override readonly name = "ReloadRefusal";

  constructor(
    readonly stage: ReloadStage,
    reason: string,
  ) {
    super(reason);
  }
}

/** The result of a reload. */
export interface ReloadReport {
  readonly ok: boolean;
  /** Descriptions of the settings that could not be applied. They have already been logged. */
  readonly unapplied: readonly string[];
}

/** The configuration that a reload would lead to and the changed keys that it would leave alone, or why it would fail. */
export type ReloadPreview =
  | { readonly configuration: Configuration; readonly fixed: readonly string[] }
  | { readonly configuration: null; readonly error: string };

/**
 * Reloads the configuration of one node in five stages (spec config 8). It reads the file, compares it with the running
 * configuration, checks and prepares the result, changes the map key by key and the node with it, and announces the
 * outcome. Nothing else runs on the node from the second stage to the last, and nothing is modified before the fourth.
 */
export class NodeReload {
  readonly #map: Icmap;
  readonly #target: ReloadTarget;
  readonly #behaviour: ReloadBehaviour;
  readonly #fixed: FixedKeys;
  #running: Configuration;
  /** The texts under `ERROR_KEY` for the program that asked for the last reload. */
  #reported: string[] = [];

  /** @param started the configuration that the node started with; the map already contains its keys */
  constructor(
    map: Icmap,
    started: Configuration,
    target: ReloadTarget,
    behaviour: ReloadBehaviour = RELOAD_BEHAVIOUR,
  ) {
    this.#map = map;
    this.#running = started;
    this.#fixed = new FixedKeys(started);
    this.#target = target;
    this.#behaviour = behaviour;
  }

  /** The configuration that the node runs with. */
  get running(): Configuration {
    return this.#running;
  }

  /** Begins a reload, before the file is read. Finish it with `unreadable` or `reload`. */
  begin(): void {
    if (this.#behaviour.reportsUnapplied) this.#map.delete(ERROR_KEY);
    this.#reported = [];
    this.#map.setNumber("config.totemconfig_reload_in_progress", "u8", 1);
  }

  /** Ends a reload whose files could not be read or parsed. */
  unreadable(reason: string): ReloadReport {
    const text = `Unable to reload config file: ${reason}`;
    this.#target.log("CFG", "error", text);
    this.#report([text]);
    if (this.#behaviour.endsUnreadable) {
      this.#map.setNumber("config.reload_status", "i32", CS_ERR_INVALID_PARAM);
      this.#map.setNumber("config.totemconfig_reload_in_progress", "u8", 0);
    }
    return { ok: false, unapplied: [] };
  }

  /** Carries out the remaining stages synchronously. */
  reload(files: ConfigMap, environment: ConfigEnvironment): ReloadReport {
    this.#map.setNumber("config.reload_in_progress", "u8", 1);
    const plan = this.#plan(files, environment);
    for (const text of ownAddressChanges(this.#running, environment))
      this.#target.log("CFG", "warning", text);
    const prepared = this.#prepare(plan);
    const report = prepared === null ? this.#refuse(plan) : this.#commit(files, plan, prepared);
    this.#map.setNumber("config.reload_status", "i32", report.ok ? CS_OK : CS_ERR_INVALID_PARAM);
    this.#map.setNumber("config.totemconfig_reload_in_progress", "u8", 0);
    this.#map.setNumber("config.reload_in_progress", "u8", 0);
    return report;
  }

  /** Returns what a reload of these files would do, and changes nothing. */
  preview(files: ConfigMap, environment: ConfigEnvironment): ReloadPreview {
    const { outcome, fixed } = this.#plan(files, environment);
    if (outcome.configuration !== null) return { configuration: outcome.configuration, fixed };
    const { stage, reason, addressChanges } = outcome;
    return { configuration: null, error: [`${FAILURES[stage]}: ${reason}`, ...addressChanges].join("; ") };
  }

  #plan(files: ConfigMap, environment: ConfigEnvironment): ReloadPlan {
    return planReload({
      live: this.#map,
      running: this.#running,
      members: this.#target.members ?? ringMembers(this.#running),
      fixed: this.#fixed,
      files,
      environment,
      behaviour: this.#behaviour,
    });
  }

  /** @returns null when the node cannot use the file; the reason has been logged and reported to the client */
  #prepare({ outcome, fixed }: ReloadPlan): PreparedChange | null {
    this.#reportFixed(fixed);
    if (outcome.configuration === null) {
      for (const text of outcome.addressChanges) this.#target.log("TOTEM", "error", text);
      this.#reportRefusal(outcome.stage, outcome.reason, outcome.addressChanges);
      return null;
    }
    try {
      return this.#target.prepare(outcome.configuration, this.#running);
    } catch (error) {
      if (!(error instanceof ReloadRefusal)) throw error;
      this.#reportRefusal(error.stage, error.message);
      return null;
    }
  }

  #reportRefusal(stage: ReloadStage, reason: string, details: readonly string[] = []): void {
    const text = `${FAILURES[stage]}: ${reason}`;
    this.#target.log("CFG", "error", text);
    this.#report([text, ...details]);
  }

  #reportFixed(keys: readonly string[]): void {
    for (const key of keys) {
      this.#target.log(
        "CFG",
        "notice",
        `Modified entry '${key}' in corosync.conf cannot be changed at run-time`,
      );
    }
  }

  #refuse({ deletions }: ReloadPlan): ReloadReport {
    if (!this.#behaviour.atomic) for (const key of deletions) this.#map.delete(key);
    return { ok: false, unapplied: [] };
  }

  #commit(files: ConfigMap, plan: ReloadPlan, prepared: PreparedChange): ReloadReport {
    const { deletions, values, fixed, outcome } = plan;
    for (const key of deletions) this.#map.delete(key);
    for (const [key, value] of values) this.#map.set(key, value);
    const unapplied = fixed.length === 0 ? [] : [`cannot be changed at run-time: ${fixed.join(", ")}`];
    if (outcome.configuration !== null) {
      if (outcome.loggingError !== null) {
        const text = `The log settings were not changed: ${outcome.loggingError}`;
        this.#target.log("CFG", "error", text);
        unapplied.push(text);
      }
      this.#fixed.adopt(files, outcome.configuration, !plan.cryptoFixed);
      this.#running = outcome.configuration;
    }
    const reported = this.#reported;
    const late = (text: string) => {
      // Once the next reload has begun, late failures are dropped, because its client did not request this reload.
      if (reported === this.#reported) this.#report([text]);
    };
    unapplied.push(...prepared.apply(late));
    this.#report(unapplied);
    return { ok: true, unapplied };
  }

  /** Adds texts to the report for the program that requested the reload. */
  #report(texts: readonly string[]): void {
    if (!this.#behaviour.reportsUnapplied || texts.length === 0) return;
    this.#reported.push(...texts);
    // The text is not appended to the key's current value, because any client may write that key.
    const text = this.#reported.join("; ").replace(/\p{Cc}/gu, "?");
    const truncated = new TextEncoder().encode(text).subarray(0, MAX_VALUE_BYTES);
    this.#map.set(ERROR_KEY, stringValue(truncated));
  }
}

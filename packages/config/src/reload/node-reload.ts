import type { Icmap } from "@corosync/icmap";
import { MAX_VALUE_BYTES, stringValue } from "@corosync/icmap/internal";
import { escapeControls } from "@corosync/support";
import type { ConfigMap } from "../config-map.ts";
import type { Configuration } from "../evaluation/configuration.ts";
import type { ConfigEnvironment } from "../evaluation/environment.ts";
import { type RingMember, ringMembers } from "../evaluation/ring-options.ts";
import { deviceRestartAdvice, deviceRestartKeys } from "./device-keys.ts";
import type { ReloadStage } from "./evaluate-reload.ts";
import { RELOAD_BEHAVIOUR, type ReloadBehaviour } from "./reload-behaviour.ts";
import { type Planned, planReload, type Refused, type ReloadPlan } from "./reload-plan.ts";
import { ownAddressChanges } from "./running-addresses.ts";

/** It is 1 from before the file is read until the reload has ended. */
const BEGUN_KEY = "config.totemconfig_reload_in_progress";
/** It is 1 from after the file has been parsed until the reload has ended. */
const APPLYING_KEY = "config.reload_in_progress";
const STATUS_KEY = "config.reload_status";
const ERROR_KEY = "config.reload_error_message";
/** Not part of the error message, because `corosync-cfgtool -R` fails if there is one, ours as well as C's. */
const RESTART_KEY = "config.reload_restart_keys";
/** What else the administrator must know after a reload that has succeeded. */
const WARNING_KEY = "config.reload_warning";
/** The values of `STATUS_KEY`, from `cs_error_t`. */
export const CS_OK = 1;
export const CS_ERR_INVALID_PARAM = 7;

const FAILURES: Readonly<Record<ReloadStage, string>> = {
  interfaces: "The new links were refused",
  crypto: "The new encryption settings were refused",
  validation: "The new configuration was refused",
};

/** A change that has been prepared and can no longer be refused. */
export interface PreparedChange {
  /** Changed keys that go into the map, but that the node reads only when it starts. */
  readonly restartKeys?: readonly string[];
  /**
   * Applies the change.
   * @param failed called with failures that become known later
   * @returns descriptions of the parts that could not be applied
   */
  apply(failed: (text: string) => void): readonly string[];
}

/** A configuration that the node is ready to switch to. */
interface Prepared extends Planned {
  readonly change: PreparedChange;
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
  /** Returns why the node could not start with these files, or null. A reload ignores the keys that it cannot change. */
  startError?(files: ConfigMap, environment: ConfigEnvironment): string | null;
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
  | { readonly configuration: null; readonly error: string; readonly remedy: string | null };

/**
 * Reloads the configuration of one node in five stages (spec config 8). It reads the file, compares it with the running
 * configuration, checks and prepares the result, changes the map key by key and the node with it, and announces the
 * outcome. Nothing else runs on the node from the second stage to the last, and nothing is modified before the fourth.
 */
export class NodeReload {
  readonly #map: Icmap;
  readonly #target: ReloadTarget;
  readonly #behaviour: ReloadBehaviour;
  #running: Configuration;
  /** The texts under `ERROR_KEY` for the program that asked for the last reload. */
  #reported: string[] = [];
  #reloadsBegun = 0;

  /** @param started the configuration that the node started with; the map already contains its keys */
  constructor(
    map: Icmap,
    started: Configuration,
    target: ReloadTarget,
    behaviour: ReloadBehaviour = RELOAD_BEHAVIOUR,
  ) {
    this.#map = map;
    this.#running = started;
    this.#target = target;
    this.#behaviour = behaviour;
  }

  /** The configuration that the node runs with. */
  get running(): Configuration {
    return this.#running;
  }

  /**
   * Begins a reload. The caller must finish it with `unreadable` or `reload`. It is a call of its own because clients
   * must see that a reload is in progress while the caller reads the file, which may have to wait for name lookups.
   */
  begin(): void {
    for (const key of [ERROR_KEY, RESTART_KEY, WARNING_KEY]) this.#map.delete(key);
    this.#reported = [];
    this.#reloadsBegun++;
    this.#map.setNumber(BEGUN_KEY, "u8", 1);
  }

  /** Ends a reload whose files could not be read or parsed. */
  unreadable(reason: string): ReloadReport {
    const text = `The file was not reloaded: ${reason}`;
    this.#target.log("CFG", "error", text);
    this.#report([text]);
    if (this.#behaviour.endsUnreadable) {
      this.#map.setNumber(STATUS_KEY, "i32", CS_ERR_INVALID_PARAM);
      this.#map.setNumber(BEGUN_KEY, "u8", 0);
    }
    return { ok: false, unapplied: [] };
  }

  /** Carries out the remaining stages synchronously. */
  reload(files: ConfigMap, environment: ConfigEnvironment): ReloadReport {
    this.#map.setNumber(APPLYING_KEY, "u8", 1);
    const plan = this.#plan(files, environment);
    for (const text of ownAddressChanges(this.#running, environment))
      this.#target.log("CFG", "warning", text);
    this.#logWaiting(plan.fixed, "needs a restart");
    const prepared = this.#prepare(plan.outcome);
    const report =
      prepared.configuration === null
        ? this.#refuse(plan, prepared)
        : this.#commit(plan, prepared, this.#target.startError?.(files, environment) ?? null);
    this.#map.setNumber(STATUS_KEY, "i32", report.ok ? CS_OK : CS_ERR_INVALID_PARAM);
    this.#map.setNumber(BEGUN_KEY, "u8", 0);
    this.#map.setNumber(APPLYING_KEY, "u8", 0);
    return report;
  }

  /** Returns what a reload of these files would do, and changes nothing. */
  preview(files: ConfigMap, environment: ConfigEnvironment): ReloadPreview {
    const { outcome, fixed } = this.#plan(files, environment);
    if (outcome.configuration !== null) return { configuration: outcome.configuration, fixed };
    return { configuration: null, error: refusalTexts(outcome).join("; "), remedy: outcome.remedy ?? null };
  }

  #plan(files: ConfigMap, environment: ConfigEnvironment): ReloadPlan {
    return planReload({
      live: this.#map,
      running: this.#running,
      members: this.#target.members ?? ringMembers(this.#running),
      files,
      environment,
      behaviour: this.#behaviour,
    });
  }

  #prepare(outcome: Planned | Refused): Prepared | Refused {
    if (outcome.configuration === null) return outcome;
    try {
      return { ...outcome, change: this.#target.prepare(outcome.configuration, this.#running) };
    } catch (error) {
      if (!(error instanceof ReloadRefusal)) throw error;
      return { configuration: null, stage: error.stage, reason: error.message };
    }
  }

  #logWaiting(keys: readonly string[], text: string): void {
    const level = this.#behaviour.reportsUnapplied ? "warning" : "notice";
    for (const key of keys) this.#target.log("CFG", level, `The change of ${key} ${text}`);
  }

  #refuse({ deletions }: ReloadPlan, refused: Refused): ReloadReport {
    for (const text of refused.addressChanges ?? []) this.#target.log("TOTEM", "error", text);
    const texts = refusalTexts(refused);
    this.#target.log("CFG", "error", texts[0]);
    this.#report([...texts, ...(refused.remedy === undefined ? [] : [refused.remedy])]);
    if (!this.#behaviour.atomic) for (const key of deletions) this.#map.delete(key);
    return { ok: false, unapplied: [] };
  }

  #commit(
    { deletions, values, fixed }: ReloadPlan,
    { configuration, loggingError, change }: Prepared,
    startError: string | null,
  ): ReloadReport {
    for (const key of deletions) this.#map.delete(key);
    for (const [key, value] of values) this.#map.set(key, value);
    const warnings: string[] = [];
    if (startError === null) this.#announceWaiting(fixed, change);
    else warnings.push(`The daemon will not start with this file: ${startError.replace(/\.?\s*$/, ".")}`);
    const unapplied: string[] = [];
    if (loggingError !== null) {
      const text = `The log settings were not changed: ${loggingError}`;
      this.#target.log("CFG", "error", text);
      unapplied.push(text);
    }
    const deviceKeys = deviceRestartKeys(this.#running.cmap, configuration.cmap);
    if (deviceKeys.length > 0) warnings.push(deviceRestartAdvice(deviceKeys));
    this.#running = configuration;
    for (const text of warnings) this.#target.log("CFG", "warning", text);
    this.#publish(WARNING_KEY, warnings.join(" "));
    const thisReload = this.#reloadsBegun;
    const late = (text: string) => {
      // Once the next reload has begun, late failures are dropped, because its client did not request this reload.
      if (thisReload === this.#reloadsBegun) this.#report([text]);
    };
    unapplied.push(...change.apply(late));
    this.#report(unapplied);
    return { ok: true, unapplied };
  }

  #announceWaiting(fixed: readonly string[], { restartKeys = [] }: PreparedChange): void {
    this.#logWaiting(restartKeys, "takes effect at the next start");
    this.#publish(RESTART_KEY, [...fixed, ...restartKeys].join(" "));
  }

  /** Adds texts to the report for the program that requested the reload. */
  #report(texts: readonly string[]): void {
    if (texts.length === 0) return;
    this.#reported.push(...texts);
    // The text is not appended to the key's current value, because any client may write that key.
    this.#publish(ERROR_KEY, this.#reported.join("; "));
  }

  #publish(key: string, text: string): void {
    if (!this.#behaviour.reportsUnapplied || text === "") return;
    const bytes = new TextEncoder().encode(escapeControls(text));
    this.#map.set(key, stringValue(bytes.subarray(0, MAX_VALUE_BYTES)));
  }
}

function refusalTexts({ stage, reason, addressChanges = [] }: Refused): [string, ...string[]] {
  return [`${FAILURES[stage]}: ${reason}`, ...addressChanges];
}

import type { ConsumerStatus, ServiceHost, ServiceProblem, ServiceStatus as Summary } from "@corosync/engine";
import type { LogLevel } from "@corosync/support";
import { escapeControls } from "@corosync/support";
import type { ServiceOutline } from "../definition/definition.ts";
import type { Loss } from "../protocol/messages.ts";
import { CallStatistics } from "./call-statistics.ts";

/** The value of `version` until the first round has agreed on a version. */
const NO_VERSION_YET = 0;
/** The value of `bytes` until the node has measured its state. Even an empty state has a larger size. */
export const NOT_MEASURED = 0;
const TEXT_CHARACTERS_MAX = 800;
const U32_MAX = 0xffff_ffff;

/** Whether the service accepts calls on this node. If it does not, `reason` explains why in one or more sentences. */
export type Availability =
  | { readonly state: "serving" }
  | {
      readonly state: "synchronizing" | "joining" | "waiting" | "inactive" | "stopped";
      readonly reason: string;
    };

/**
 * A message of one or more sentences. The elements of an array are logged as separate lines, because the daemon
 * truncates lines at 511 bytes.
 */
type Text = string | readonly string[];

type ProblemKind = ServiceProblem["kind"];

const HOUR_MS = 3_600_000;
/** How long a state loss or a restore stays listed. */
const LOSS_MS = 24 * HOUR_MS;
/**
 * How long each kind of incident stays listed as a problem. An incident ends only by expiring, because the service has
 * already recovered from it.
 */
const INCIDENT_MS = {
  restart: HOUR_MS,
  lag: HOUR_MS,
  callback: HOUR_MS,
  difference: HOUR_MS,
  damage: HOUR_MS,
  backup: HOUR_MS,
  files: HOUR_MS,
};
type IncidentKind = keyof typeof INCIDENT_MS;

/**
 * Writes a service's log lines, and keeps the facts that its components report for its status (detailed-status.ts). The
 * keys in the node's configuration map are derived from `summary`.
 */
export class ServiceStatus {
  readonly calls: CallStatistics;
  pendingTimers = 0;
  consumers: readonly ConsumerStatus[] = [];
  readonly #numbers = { version: NO_VERSION_YET, bytes: NOT_MEASURED, errors: 0 };
  #availability: Availability = { state: "joining", reason: "" };
  readonly #problems = new Map<ProblemKind, string>();
  readonly #cancelExpiry = new Map<IncidentKind | "loss", () => void>();

  constructor(
    readonly outline: ServiceOutline,
    private readonly host: Pick<
      ServiceHost,
      "nodeId" | "map" | "nowMs" | "setTimer" | "log" | "logRarely" | "warn"
    >,
  ) {
    this.calls = new CallStatistics(outline, () => host.nowMs());
    this.#publish();
  }

  get summary(): Summary {
    const availability = this.#availability;
    return {
      name: this.outline.name,
      state: availability.state,
      declaredVersion: this.outline.version,
      ...this.#numbers,
      reason: availability.state === "serving" ? null : printable(availability.reason) || null,
      // The newest problem comes first, because the text may be truncated.
      problem: printable([...this.#problems.values()].reverse().join(" ")) || null,
      ...(this.#problems.size === 1 && this.#problems.has("restore") && { isInformation: true }),
    };
  }

  /** The current problems, the newest first. */
  get problems(): ServiceProblem[] {
    return [...this.#problems].reverse().map(([kind, text]) => ({ kind, text: printable(text) }));
  }

  log(level: LogLevel, text: Text): void {
    for (const line of [text].flat()) this.host.log(level, this.#withName(line));
  }

  /** Logs an error at most once a second. Use it for errors that may recur with every command. */
  logRarely(text: string): void {
    this.host.logRarely("error", this.outline.name, this.#withName(text));
  }

  /** Logs and counts a bug in the service's code, or an exception of which no caller is told. */
  reportMistake(text: string): void {
    this.logRarely(text);
    this.setNumber("errors", this.#numbers.errors + 1);
  }

  /** Lists a timer or callback that has thrown as a problem, unless such a problem is already listed. */
  reportFailedCallback(text: string): void {
    if (this.#problems.has("callback")) return;
    this.reportIncident("callback", `A timer or callback had no effect, and is not repeated. ${text}`);
  }

  /** Lists the commands that pending timers need, but that not all nodes have. */
  setMissingCommands(names: readonly string[]): void {
    const advice =
      "The timers wait until all nodes have them. Keep the old name in timerCommands, or replace the timers in an upgrade function.";
    const text = `Pending timers need commands that not all nodes have: ${names.join(", ")}. ${advice}`;
    this.setProblem("timers", names.length > 0 ? text : null);
  }

  /** Returns the line with the prefix "Service NAME: ", unless the line already begins with "Service NAME ". */
  #withName(line: string): string {
    const subject = `Service ${this.outline.name}`;
    return line.startsWith(`${subject} `) ? line : `${subject}: ${line}`;
  }

  setNumber(name: "version" | "bytes" | "errors", value: number): void {
    this.#numbers[name] = value;
    this.#publish();
  }

  setAvailability(availability: Availability): void {
    if (availability.state === "stopped" && this.#availability.state !== "stopped")
      this.#warn("has stopped", availability.reason);
    this.#availability = availability;
    this.#publish();
  }

  /** Logs that a file has been renamed instead of overwritten. */
  reportKeptFile(name: string): void {
    this.log(
      "warning",
      `An earlier copy of the state is kept as ${name}. Delete that file if you do not need its data.`,
    );
  }

  /**
   * Lists a problem in the service's status, and logs the problem if its text is new. If `text` is null, clears the
   * problem of this kind.
   */
  setProblem(kind: ProblemKind, text: Text | null): void {
    const joined = [text].flat().join(" ");
    if (text === null) this.#problems.delete(kind);
    else if (this.#problems.get(kind) !== joined) {
      this.#problems.set(kind, joined);
      this.log("error", text);
      this.#warn("has a problem", joined);
    }
    this.#publish();
  }

  /**
   * Logs an incident, even if the same incident has happened before, and lists it as a problem for the time given in
   * `INCIDENT_MS`.
   */
  reportIncident(kind: IncidentKind, text: Text): void {
    const end = () => this.setProblem(kind, null);
    this.#cancelExpiry.get(kind)?.();
    this.#cancelExpiry.set(kind, this.host.setTimer(INCIDENT_MS[kind], end));
    end();
    this.setProblem(kind, text);
  }

  logLoss({ text, isRestore }: Loss): void {
    this.log(isRestore ? "notice" : "error", text);
    if (!isRestore) this.#warn("has a problem", text);
  }

  /**
   * Lists the last loss in the state's past until that loss is a day old. The loss is stored with the state, so a restart
   * does not end the report.
   *
   * @param nowMs the service's monotonic time
   * @param isNew true if the loss must be listed as the newest problem, even if an earlier loss had the same text
   */
  listLoss(loss: Loss | null, nowMs: number, isNew: boolean): void {
    const end = () => {
      this.#problems.delete("restore");
      this.setProblem("loss", null);
    };
    this.#cancelExpiry.get("loss")?.();
    const remainingMs = loss?.atMs === undefined ? 0 : Math.min(loss.atMs - nowMs, 0) + LOSS_MS;
    if (loss === null || remainingMs <= 0) {
      end();
      return;
    }
    this.#cancelExpiry.set("loss", this.host.setTimer(remainingMs, end));
    const kind = loss.isRestore ? "restore" : "loss";
    if (this.#problems.get(kind) === loss.text && !isNew) return;
    for (const earlier of ["loss", "restore"] as const) this.#problems.delete(earlier);
    this.#problems.set(kind, loss.text);
    this.#publish();
  }

  #warn(event: string, text: string): void {
    this.host.warn(
      `The service "${this.outline.name}" on node ${this.host.nodeId} ${event}: ${printable(text)}`,
    );
  }

  /** Writes the keys. `reason` precedes `state`, so that a program that tracks `state` finds the matching reason. */
  #publish(): void {
    const { name, state, version, declaredVersion, bytes, errors, reason, problem } = this.summary;
    const { map } = this.host;
    const fields = { declared_version: declaredVersion, version, bytes, errors, problem, reason, state };
    for (const [field, value] of Object.entries(fields)) {
      const key = `runtime.defined_services.${name}.${field}`;
      if (value === null) map.delete(key);
      else if (typeof value === "string") map.setString(key, value);
      else map.setNumber(key, "u32", Math.min(value, U32_MAX));
    }
  }
}

/** Truncates a text and escapes its control characters, because it may quote an error message of the service's code. */
function printable(text: string): string {
  return escapeControls(text.slice(0, TEXT_CHARACTERS_MAX)).slice(0, TEXT_CHARACTERS_MAX).toWellFormed();
}

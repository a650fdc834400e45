import type { LogLevel } from "@corosync/support";
import type { ServiceHost } from "../engine.ts";
import type { ServiceOutline } from "./definition.ts";

/** The published version until the first round has agreed on one. */
const NO_VERSION_YET = 0;
const TEXT_CHARACTERS_MAX = 800;

/** Whether the service takes calls on this node. `reason` is one or more sentences. */
export type Availability =
  | { readonly state: "serving" }
  | {
      readonly state: "synchronizing" | "joining" | "waiting" | "inactive" | "stopped";
      readonly reason: string;
    };

/** One or more sentences. The parts of a list are logged as separate lines, because the daemon cuts lines at 511 bytes. */
type Text = string | readonly string[];

type ProblemKind = "conflict" | "difference" | "postponement" | "serialization" | "upgrade" | IncidentKind;

const HOUR_MS = 3_600_000;
/** How long each kind of incident is listed as a problem. Nothing else ends it, because the service has recovered. */
const INCIDENT_MS = {
  loss: 24 * HOUR_MS,
  restart: HOUR_MS,
  lag: HOUR_MS,
  interruption: HOUR_MS,
  snapshot: HOUR_MS,
  files: HOUR_MS,
};
type IncidentKind = keyof typeof INCIDENT_MS;

/** Writes a service's log lines, and its keys in the node's map, from which health, metrics and the doctor are made. */
export class ServiceStatus {
  readonly #prefix: string;
  readonly #problems = new Map<ProblemKind, string>();
  readonly #cancelExpiry = new Map<IncidentKind, () => void>();

  constructor(
    readonly outline: ServiceOutline,
    readonly host: ServiceHost,
  ) {
    this.#prefix = `runtime.defined_services.${outline.name}.`;
    this.setNumber("declared_version", outline.version);
    this.setNumber("version", NO_VERSION_YET);
    this.setNumber("bytes", 0);
  }

  log(level: LogLevel, text: Text): void {
    for (const line of [text].flat()) this.host.log(level, this.#withName(line));
  }

  /** Logs an error that may repeat with every command. */
  logRarely(text: string): void {
    this.host.logRarely("error", this.outline.name, this.#withName(text));
  }

  /** Puts the service's name before a log line, unless the line already begins with that name. */
  #withName(line: string): string {
    const subject = `Service ${this.outline.name}`;
    return line.startsWith(`${subject} `) ? line : `${subject}: ${line}`;
  }

  setNumber(key: "declared_version" | "version" | "bytes", value: number): void {
    this.host.map.setNumber(this.#prefix + key, "u32", value);
  }

  setAvailability(availability: Availability): void {
    this.#setText("reason", availability.state === "serving" ? null : availability.reason);
    this.#setText("state", availability.state);
  }

  hasProblem(kind: ProblemKind): boolean {
    return this.#problems.has(kind);
  }

  /** Lists and logs a problem, or with null ends the one of this kind. */
  setProblem(kind: ProblemKind, text: Text | null): void {
    const joined = [text].flat().join(" ");
    if (text === null) this.#problems.delete(kind);
    else if (this.#problems.get(kind) !== joined) {
      this.#problems.set(kind, joined);
      this.log("error", text);
    }
    // The newest comes first, because the text may be shortened.
    const problems = [...this.#problems.values()].reverse();
    this.#setText("problem", problems.length > 0 ? problems.join(" ") : null);
  }

  /** Logs something that has happened, even if it has happened before, and lists it as a problem for a while. */
  reportIncident(kind: IncidentKind, text: Text): void {
    const end = () => this.setProblem(kind, null);
    this.#cancelExpiry.get(kind)?.();
    this.#cancelExpiry.set(kind, this.host.setTimer(INCIDENT_MS[kind], end));
    end();
    this.setProblem(kind, text);
  }

  /** Shortens the text and replaces its control characters, because it may quote an error that the map would refuse. */
  #setText(key: string, text: string | null): void {
    if (!text) {
      this.host.map.delete(this.#prefix + key);
      return;
    }
    const printable = text.slice(0, TEXT_CHARACTERS_MAX).replace(/\p{Cc}/gu, " ");
    this.host.map.setString(this.#prefix + key, printable);
  }
}

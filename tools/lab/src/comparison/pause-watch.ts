import type { LabProcess, LineLog } from "@corosync/lab-process";
import type { Host } from "../host.ts";
import type { Sender } from "./lab-case.ts";

/** The clock that cpg-stall prints. */
const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** A shorter pause is not an outage. */
const OUTAGE_MIN_MS = 1000;

/** Runs a sender, and measures for how much longer than its interval none of its messages came back. */
export class PauseWatch {
  readonly #daemonLog: LineLog;
  readonly #program: LabProcess;
  readonly #intervalMs: number;
  readonly #startedMs = monotonicMs();
  #endedMs: number | null = null;

  /** @param programFile the compiled cpg-stall */
  constructor(host: Host, programFile: string, { intervalMs, messageBytes }: Sender) {
    const command = [programFile, String(intervalMs), String(messageBytes), "trace"];
    this.#program = host.spawn(command, `cpg-stall on host ${host.number}`);
    this.#daemonLog = host.node.log;
    this.#intervalMs = intervalMs;
  }

  get longestMs(): number {
    return Math.max(...this.#pausesMs());
  }

  /** The sum of the pauses of more than a second so far. */
  get outageMs(): number {
    return this.#pausesMs().reduce((sum, ms) => (ms > OUTAGE_MIN_MS ? sum + ms : sum), 0);
  }

  /** The pause that has not ended yet, or 0. */
  get currentMs(): number {
    return this.#endedMs === null ? this.#pausesMs().at(-1)! : 0;
  }

  /** Ends the measurement. A pause counts up to now. @throws Error if the sender has failed */
  end(): void {
    if (this.#endedMs !== null) return;
    const { running, title, errors } = this.#program;
    if (!running)
      throw new Error(
        `${title} has failed: ${errors.tail()}\nIts daemon's log ends with:\n${this.#daemonLog.tail(40)}`,
      );
    this.#endedMs = monotonicMs();
    this.#program.signal("SIGKILL");
  }

  /** When its messages came back, by the wall clock, which the daemons' logs use too. */
  get deliveriesMs(): number[] {
    const offsetMs = Date.now() - monotonicMs();
    return this.#returnsMs().map((ms) => ms + offsetMs);
  }

  #returnsMs(): number[] {
    return this.#program.log.lines.flatMap((line) => /^back (.+)$/.exec(line)?.[1] ?? []).map(Number);
  }

  #pausesMs(): number[] {
    const times = [this.#startedMs, ...this.#returnsMs(), this.#endedMs ?? monotonicMs()];
    return times.slice(1).map((ms, i) => Math.max(0, ms - times[i]! - this.#intervalMs));
  }
}

import { constants } from "node:os";
import { commandReader } from "../src/protocol/commands.ts";
import type { FrameReader } from "../src/protocol/frame-reader.ts";
import { encodeReply, NO_ERROR } from "../src/protocol/replies.ts";
import type { RecoveryPolicy } from "../src/recovery-policy.ts";
import { Supervision } from "../src/supervision/supervision.ts";
import type {
  SupervisionEnd,
  SupervisionSettings,
  SupervisionTimer,
} from "../src/supervision/supervision-environment.ts";

/** The first bytes of the commands that an instance writes. */
export const START = 0;
export const STOP = 1;
export const BEAT = 2;
export const DATA = 3;
export const FAILED = 5;

/** The reply to a command that was carried out, in hexadecimal. */
export const OK = "00";

export function signalName(signal: number): string {
  for (const [name, number] of Object.entries(constants.signals)) {
    if (number === signal) return name;
  }
  return String(signal);
}

export const policyOf = (recovery: "quit" | "restart", ...flags: ("quorum" | "cmap")[]): RecoveryPolicy => ({
  recovery,
  quorum: flags.includes("quorum"),
  cmap: flags.includes("cmap"),
});

interface Effect {
  readonly atMs: number;
  readonly what: string;
}

/** Runs a supervision in virtual time and logs its effects. */
export class SupervisionHarness {
  readonly supervision: Supervision;
  readonly log: Effect[] = [];
  readonly signalTimesMs: number[] = [];
  readonly delaysMs: number[] = [];
  /** Bytes written to the present instance. */
  answers: Uint8Array[] = [];
  keysAtEnd: string | null = null;
  end: SupervisionEnd | null = null;
  nowMs = 0;
  /** The result with which cmap confirms a state, or null to withhold the confirmation. */
  cmapError: number | null = NO_ERROR;
  instanceId = 0;
  childrenRemain = false;
  touches = 0;
  #commands: FrameReader;
  #publication = 0;
  #timers = new Map<SupervisionTimer, number>();

  constructor(settings: Partial<SupervisionSettings> & { policy: RecoveryPolicy }, { quorate = true } = {}) {
    this.supervision = new Supervision(
      {
        intervalMs: 400,
        startTimeoutMs: 400,
        killAfterMs: 400,
        restartDelayMs: 0,
        maxRestartDelayMs: null,
        maxRestarts: Number.POSITIVE_INFINITY,
        onDemand: false,
        plain: false,
        ...settings,
      },
      {
        nowMs: () => this.nowMs,
        spawn: (instanceId) => {
          this.instanceId = instanceId;
          this.answers = [];
          this.#commands = commandReader(this.supervision);
          this.#note(`instance ${instanceId}`);
        },
        childrenRemain: () => this.childrenRemain,
        signal: (signal, reason) => {
          this.signalTimesMs.push(this.nowMs);
          this.#note(`signal ${signalName(signal)}: ${reason}`);
        },
        reply: (error) => void this.answers.push(encodeReply.reply(error)),
        requestCheck: () => this.#note("check?"),
        setTimer: (timer, ms) => {
          if (ms === null) this.#timers.delete(timer);
          else this.#timers.set(timer, this.nowMs + ms);
        },
        publish: (state, publication) => {
          if (settings.policy.cmap) this.#note(state);
          this.#publication = publication ?? this.#publication;
          if (publication !== null) queueMicrotask(() => this.confirm());
        },
        touch: () => void this.touches++,
        startOverdue: (instanceId) => this.#note(`instance ${instanceId} overdue`),
        restarting: (_failure, delayMs) => void this.delaysMs.push(delayMs),
        givingUp: () => {},
        finish: (end, keys) => {
          this.keysAtEnd = keys;
          this.end = end;
          this.#note(end.failed ? "ended, failed" : "ended");
        },
      },
      { quorate },
    );
    this.#commands = commandReader(this.supervision);
    this.supervision.begin();
  }

  /** Feeds in bytes as if the instance had written them. */
  async write(...bytes: number[]): Promise<void> {
    this.#commands.push(Uint8Array.from(bytes));
    await Promise.resolve();
  }

  confirm(): void {
    if (this.cmapError !== null) this.supervision.statePublished(this.#publication, this.cmapError);
  }

  /** Lets time pass, with the timers that expire in it. */
  pass(ms: number): void {
    const untilMs = this.nowMs + ms;
    for (;;) {
      const timers = [...this.#timers].map(([timer, dueMs]) => ({ timer, dueMs }));
      const next = timers.sort((a, b) => a.dueMs - b.dueMs)[0];
      if (next === undefined || next.dueMs > untilMs) break;
      this.nowMs = next.dueMs;
      this.#timers.delete(next.timer);
      this.supervision.timerExpired(next.timer);
    }
    this.nowMs = untilMs;
  }

  exit(code: number): void {
    this.supervision.exited({ code, signal: null });
  }

  endChildren(): void {
    this.childrenRemain = false;
    this.supervision.childrenEnded();
  }

  exitBySignal(signal: number): void {
    this.supervision.exited({ code: null, signal });
  }

  /** What happened since the last call. */
  taken(): Effect[] {
    return this.log.splice(0);
  }

  get answerHex(): string {
    return Buffer.concat(this.answers).toString("hex");
  }

  #note(what: string): void {
    this.log.push({ atMs: this.nowMs, what });
  }
}

import { constants } from "node:os";
import type { ProcessKeys } from "../cluster/process-keys.ts";
import type { QuorumWatch } from "../cluster/quorum-watch.ts";
import { commandReader } from "../protocol/commands.ts";
import type { FrameReader } from "../protocol/frame-reader.ts";
import {
  instanceVariables,
  PIPE_FD_VARIABLE,
  removeInstanceVariables,
} from "../protocol/instance-variables.ts";
import { encodeReply, NO_ERROR } from "../protocol/replies.ts";
import type { RecoveryPolicy } from "../recovery-policy.ts";
import { Supervision } from "../supervision/supervision.ts";
import {
  type InstanceFailure,
  type KeysAtEnd,
  NO_TIME_LIMIT,
  type SupervisionEnd,
  type SupervisionEnvironment,
} from "../supervision/supervision-environment.ts";
import { failureText } from "./events.ts";
import { SIGNAL_EXIT_BASE } from "./forward-signals.ts";
import { type HealthProbe, HealthProbes } from "./health-probes.ts";
import { CHANNEL_FD, InstanceProcess } from "./instance-process.ts";
import { SupervisionTimers } from "./supervision-timers.ts";
import type { CompleteOptions } from "./supervisor-options.ts";

const { SIGHUP, SIGINT, SIGQUIT, SIGTERM } = constants.signals;
/** A terminal ends a program by sending one of these to its whole process group, and shell scripts rely on that. */
const TERMINAL_SIGNALS: ReadonlySet<number> = new Set([SIGHUP, SIGINT, SIGQUIT]);
const EXIT_FAILURE = 1;
const LINE_END = 0x0a;
/** The spawn errors that mean a temporary lack of resources. */
const OUT_OF_RESOURCES: ReadonlySet<unknown> = new Set(["EAGAIN", "ENOMEM", "EMFILE", "ENFILE"]);

/** The result of supervising a program, with the exit code that the supervisor process should use. */
export interface SupervisionOutcome extends SupervisionEnd {
  /**
   * The exit code for the supervisor process. This is the exit code of the program's last run, or 128 plus the number
   * of the signal that ended that run. If that would be 0 after a failure or a spawn error, the code is 1 instead.
   */
  readonly exitCode: number;
  /** The error if the process could not be spawned, otherwise null. */
  readonly spawnError: Error | null;
}

/**
 * How the supervisor learns that the supervised process is healthy: from the SAM commands that the process sends
 * (`commands`), from lines that the process writes to a pipe (`lines`), or by calling a probe function. `lines` and a
 * probe are used for plain programs, which know nothing of SAM.
 */
export type HealthSource = "commands" | "lines" | HealthProbe;

/** The settings and resources with which a supervisor starts. */
export interface SupervisorStart extends Omit<CompleteOptions, keyof RecoveryPolicy> {
  readonly command: string;
  readonly args: readonly string[];
  readonly health: HealthSource;
  readonly policy: RecoveryPolicy;
  readonly startTimeoutMs: number;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Tracks whether this node has quorum. Null if `policy.quorum` is false. */
  readonly quorum: QuorumWatch | null;
  /** Publishes the program's state in the configuration map. Null if `policy.cmap` is false. */
  readonly keys: ProcessKeys | null;
  /** Data that was stored with `dataStore` before `register`, and that the first run of the program receives. */
  readonly data?: Uint8Array;
  readonly warnSignal?: number;
}

/** A handle with which the supervising process controls a supervised program. `supervise` returns it. */
export class Supervisor {
  /** Resolves when the supervision is over: the program's last run and its child processes have all ended. */
  readonly outcome: Promise<SupervisionOutcome>;
  readonly #start: SupervisorStart;
  readonly #supervision: Supervision;
  readonly #timers: SupervisionTimers;
  readonly #probes: HealthProbes | null;
  #instance: InstanceProcess | null = null;
  /** Resolves when the children of the last instance that exited are gone. */
  #childrenEnded: Promise<void> = Promise.resolve();
  /** The calls of `requestCheck` that wait for an answer. */
  #checkRequests: ((healthy: boolean) => void)[] = [];
  /** Why the latest instance could not be spawned, or null if it could. */
  #spawnError: Error | null = null;

  /** @internal */
  constructor(start: SupervisorStart) {
    this.#start = start;
    const { promise, resolve } = Promise.withResolvers<SupervisionOutcome>();
    this.outcome = promise;
    this.#supervision = new Supervision(
      { ...start, plain: start.health !== "commands" },
      this.#environment((end, keysAtEnd) => void this.#finish(end, keysAtEnd).then(resolve)),
      {
        quorate: start.quorum?.quorate ?? true,
        data: start.data,
        warnSignal: start.warnSignal,
      },
    );
    this.#timers = new SupervisionTimers((timer) => this.#supervision.timerExpired(timer));
    this.#probes = this.#createProbes();
    start.quorum?.onChange((quorate) => this.#supervision.quorumChanged(quorate));
    // This comes last: the supervision does not use its environment before, and that needs all the fields above.
    this.#supervision.begin();
  }

  /**
   * The process id of the program's latest run, even if that run has ended. Undefined before the first run, or if the
   * process could not be spawned.
   */
  get pid(): number | undefined {
    return this.#instance?.pid;
  }

  /** The data that the supervised program stored most recently with `dataStore`. */
  get storedData(): Uint8Array {
    return this.#supervision.data;
  }

  /**
   * Asks the supervised process for an immediate health check. Resolves with true when the process answers. Resolves
   * with false if the process ends before it answers, has not started its health checks, or is a `plain` program.
   */
  requestCheck(): Promise<boolean> {
    if (!this.#supervision.running || this.#start.health !== "commands") return Promise.resolve(false);
    this.#instance?.write(encodeReply.check());
    return new Promise((resolve) => this.#checkRequests.push(resolve));
  }

  /**
   * Ends the supervision. Sends `signal` to the supervised process, and then SIGKILL if the process is still running
   * after `killAfterMs`. Returns the promise `outcome`.
   *
   * @param signal a signal number. Defaults to the number of SIGTERM.
   */
  terminate(signal: number = SIGTERM): Promise<SupervisionOutcome> {
    this.#supervision.terminate(signal);
    return this.outcome;
  }

  /**
   * Sends the signal with this number to the supervised process, or to its whole process group. The supervision
   * continues.
   */
  pass(signal: number, target: "process" | "group"): void {
    this.#instance?.signal(signal, target);
  }

  #environment(finish: SupervisionEnvironment["finish"]): SupervisionEnvironment {
    const { keys, onEvent } = this.#start;
    const describe = (failure: InstanceFailure) => ({
      instanceId: failure.instanceId,
      reason: failureText(failure, this.#spawnError),
    });
    return {
      nowMs: () => performance.now(),
      spawn: (instanceId) => this.#spawn(instanceId),
      childrenRemain: () => this.#instance?.endingChildren ?? false,
      signal: (signal, reason) => {
        const thrown = reason === "missed health check" ? this.#probes?.lastThrown : null;
        if (thrown) onEvent({ type: "check error", error: thrown.error });
        onEvent({ type: "signal", signal, reason });
        if (reason === "shutdown" && TERMINAL_SIGNALS.has(signal)) this.#instance?.interrupt(signal);
        else this.pass(signal, "process");
      },
      reply: (error) => this.#instance?.write(encodeReply.reply(error)),
      requestCheck: () => this.#instance?.write(encodeReply.check()),
      setTimer: (timer, ms) => this.#timers.set(timer, ms),
      publish: (state, publication) => {
        onEvent({ type: "state", state });
        const published = keys?.publish(state) ?? Promise.resolve(NO_ERROR);
        if (publication !== null)
          void published.then((error) => this.#supervision.statePublished(publication, error));
      },
      touch: () => keys?.touch(),
      startOverdue: (instanceId, afterMs) => onEvent({ type: "start overdue", instanceId, afterMs }),
      restarting: (failure, delayMs) => onEvent({ type: "restart", ...describe(failure), delayMs }),
      givingUp: (failure) => onEvent({ type: "giving up", ...describe(failure) }),
      finish,
    };
  }

  #spawn(instanceId: number): void {
    const { command, args, health, killAfterMs, onEvent } = this.#start;
    const commands = commandReader({
      start: () => this.#supervision.start(),
      stop: () => this.#supervision.stop(),
      heartbeat: () => this.#heartbeat(),
      storeData: (data) => this.#supervision.storeData(data),
      setWarnSignal: (signal) => this.#supervision.setWarnSignal(signal),
      markFailed: () => this.#supervision.markFailed(),
    });
    const channelUse = typeof health === "function" ? "none" : health;
    const variables = this.#variables(instanceId);
    const childrenEnded = Promise.withResolvers<void>();
    const instance = new InstanceProcess(command, args, variables, channelUse, killAfterMs, {
      bytes: (chunk) => this.#outputReceived(chunk, commands),
      channelClosed: () => this.#supervision.channelClosed(),
      exited: (exit) => {
        this.#childrenEnded = childrenEnded.promise;
        this.#settleChecks(false);
        this.#probes?.stop();
        onEvent({ type: "exit", exit });
        this.#supervision.exited(exit);
      },
      childrenEnded: () => {
        childrenEnded.resolve();
        this.#supervision.childrenEnded();
      },
      spawnFailed: (error) => {
        this.#probes?.stop();
        this.#spawnError = error;
        onEvent({ type: "spawn failed", error });
        this.#supervision.spawnFailed("code" in error && OUT_OF_RESOURCES.has(error.code));
      },
    });
    this.#instance = instance;
    this.#spawnError = null;
    onEvent({ type: "instance", instanceId, pid: instance.pid });
    if (health === "commands") {
      const { data, warnSignal } = this.#supervision;
      instance.write(encodeReply.instance(warnSignal, data.length));
      if (data.length > 0) instance.write(data);
    } else this.#probes?.start();
  }

  #variables(instanceId: number): Record<string, string | undefined> {
    const { env, health, policy, intervalMs, onDemand } = this.#start;
    const rest = { ...env };
    removeInstanceVariables(rest);
    // An outer supervisor may have set this variable, but the instance does not inherit its pipe.
    delete rest[PIPE_FD_VARIABLE];
    if (health === "lines") return { ...rest, [PIPE_FD_VARIABLE]: String(CHANNEL_FD) };
    if (health !== "commands") return rest;
    return { ...rest, ...instanceVariables({ instanceId, fd: CHANNEL_FD, policy, intervalMs, onDemand }) };
  }

  #outputReceived(chunk: Uint8Array, commands: FrameReader): void {
    const { health } = this.#start;
    if (health === "commands") commands.push(chunk);
    else if (health === "lines" && chunk.includes(LINE_END)) this.#supervision.heartbeat();
  }

  #heartbeat(): void {
    this.#supervision.heartbeat();
    this.#settleChecks(true);
  }

  #settleChecks(healthy: boolean): void {
    for (const settle of this.#checkRequests) settle(healthy);
    this.#checkRequests = [];
  }

  #createProbes(): HealthProbes | null {
    const { health, intervalMs } = this.#start;
    if (typeof health !== "function" || intervalMs === NO_TIME_LIMIT) return null;
    return new HealthProbes(health, intervalMs, () => this.#supervision.heartbeat());
  }

  async #finish(end: SupervisionEnd, keysAtEnd: KeysAtEnd): Promise<SupervisionOutcome> {
    const { quorum, keys, onEvent } = this.#start;
    this.#settleChecks(false);
    if (end.failed) onEvent({ type: "state", state: "failed" });
    const quorumClosed = quorum?.close();
    const keysClosed = keysAtEnd === "remove" ? keys?.remove() : keys?.leaveFailed();
    await Promise.all([quorumClosed, keysClosed, this.#childrenEnded]);
    const spawnError = this.#spawnError;
    return { ...end, exitCode: exitCodeOf(end, spawnError), spawnError };
  }
}

function exitCodeOf({ exit, failed }: SupervisionEnd, spawnError: Error | null): number {
  const { code, signal } = exit ?? { code: null, signal: null };
  if (signal !== null) return SIGNAL_EXIT_BASE + signal;
  if (code !== null && code !== 0) return code;
  return failed || spawnError !== null ? EXIT_FAILURE : 0;
}

import { type CommandReceiver, isValidSignal } from "../protocol/commands.ts";
import { CS_ERR_INVALID_PARAM, CS_ERR_TOO_BIG, NO_ERROR } from "../protocol/replies.ts";
import { Escalation } from "./escalation.ts";
import { RestartDelay } from "./restart-delay.ts";
import {
  type FailureReason,
  type InstanceExit,
  type InstanceFailure,
  type KeysAtEnd,
  NO_TIME_LIMIT,
  type SupervisionEnd,
  type SupervisionEnvironment,
  type SupervisionSettings,
  type SupervisionTimer,
} from "./supervision-environment.ts";

const SIGTERM = 15;
/** The minimum pause in ms after a spawn failed for lack of resources. It prevents a busy loop of retries. */
const SPAWN_RETRY_MS = 1_000;
/**
 * The limit on replies queued after a pending start or stop. An instance that exceeds it has broken the protocol,
 * because it should wait for each reply.
 */
const MAX_HELD_REPLIES = 64;
/** Nothing checks an instance before its start, so a restart that hangs there is logged after this many intervals. */
const START_OVERDUE_INTERVALS = 3;
/** Loading a program takes time, however short its interval is. */
const MIN_START_OVERDUE_MS = 5_000;

/** Whether there is a process. Only a plain program waits for quorum before it gets one. */
type Lifecycle = "betweenInstances" | "awaitingChildren" | "awaitingQuorum" | "spawned" | "ended";

/**
 * The health checks of the process. A start waits for quorum, and is then "starting" until cmap has confirmed the new
 * state. A stop is "stopping" for the same reason. Only the instance's own stop leads to "stopped".
 */
type Checks = "notStarted" | "awaitingQuorum" | "starting" | "running" | "stopping" | "stopped";

/** What the exit of the process leads to. `markFailed` and `terminate` overrule the recovery policy. */
type OnExit = "applyPolicy" | "fail" | "terminate";

/**
 * The state machine of SAM's parent process, without any I/O (spec services 10.4, 10.5). Its inputs are the commands
 * and exits of instances, timers and quorum. It acts through the environment.
 */
export class Supervision implements CommandReceiver {
  readonly #settings: SupervisionSettings;
  readonly #environment: SupervisionEnvironment;
  #lifecycle: Lifecycle = "betweenInstances";
  #checks: Checks = "notStarted";
  #onExit: OnExit = "applyPolicy";
  #escalation: Escalation;
  #quorate: boolean;
  #instanceId = 0;
  #restarts = 0;
  #spawnedAtMs = 0;
  readonly #restartDelay: RestartDelay;
  /** Why the instance has failed since it last stopped its checks, if it has. Signs of life then no longer count. */
  #failedFor: FailureReason | null = null;
  /** The failure after which the instance stopped its checks. It still counts at an exit, until a start succeeds. */
  #stoppedAfter: FailureReason | null = null;
  /** The number of the latest state that cmap has to confirm. Confirmations of earlier states are ignored. */
  #publication = 0;
  /** The results of the commands that came while a start or stop was pending. */
  #heldReplies: number[] = [];
  #data: Uint8Array;
  #warnSignal: number;

  constructor(
    settings: SupervisionSettings,
    environment: SupervisionEnvironment,
    before: { quorate: boolean; data?: Uint8Array | undefined; warnSignal?: number | undefined },
  ) {
    this.#settings = settings;
    this.#environment = environment;
    this.#escalation = new Escalation(environment, settings.killAfterMs);
    this.#restartDelay = new RestartDelay(settings);
    this.#quorate = before.quorate;
    this.#data = before.data ?? new Uint8Array(0);
    this.#warnSignal = before.warnSignal ?? SIGTERM;
  }

  /** The data that the instances have stored. */
  get data(): Uint8Array {
    return this.#data;
  }

  get warnSignal(): number {
    return this.#warnSignal;
  }

  /** Whether the health checks of the current instance are running. */
  get running(): boolean {
    return this.#checks === "running";
  }

  /** Starts the first instance. */
  begin(): void {
    this.#environment.publish("stopped", null);
    this.#launch();
  }

  start(): void {
    this.#commandReceived();
    if (this.#lifecycle !== "spawned" || !this.#idle || this.#onExit === "terminate") return;
    this.#environment.setTimer("start", null);
    if (this.#lacksQuorum) {
      this.#checks = "awaitingQuorum";
      this.#environment.publish("waiting for quorum", null);
    } else this.#continueStart();
  }

  stop(): void {
    this.#commandReceived();
    // If the instance was a shell, its child may still be running, with a SIGTERM handler that waits for this reply.
    if (this.#lifecycle !== "spawned" && this.#settings.policy.cmap) this.#reply(NO_ERROR);
    if (this.#checks !== "running") return;
    this.#checks = this.#settings.policy.cmap ? "stopping" : "stopped";
    if (this.#onExit !== "terminate") this.#clearTimers();
    this.#stoppedAfter = this.#failedFor ?? this.#stoppedAfter;
    this.#failedFor = null;
    this.#publishTransition("stopped");
  }

  heartbeat(): void {
    this.#commandReceived();
  }

  storeData(data: Uint8Array | null): void {
    this.#commandReceived();
    if (data !== null) this.#data = data;
    this.#reply(data === null ? CS_ERR_TOO_BIG : NO_ERROR);
  }

  setWarnSignal(signal: number): void {
    this.#commandReceived();
    const valid = isValidSignal(signal);
    if (valid) this.#warnSignal = signal;
    this.#reply(valid ? NO_ERROR : CS_ERR_INVALID_PARAM);
  }

  markFailed(): void {
    if (this.#lifecycle !== "spawned") return;
    this.#environment.touch();
    if (this.#onExit === "terminate") return;
    this.#onExit = "fail";
    this.#fail("marked failed");
  }

  /**
   * The outcome of a `publish` that was to be confirmed.
   * @param publication the number that `publish` was given
   * @param error a `cs_error_t`, or `NO_ERROR`
   */
  statePublished(publication: number, error: number): void {
    if (publication !== this.#publication) return;
    if (this.#checks === "starting") {
      if (error === NO_ERROR) this.#completeStart();
      else this.#checks = "notStarted";
    } else if (this.#checks === "stopping") {
      // As in C, the instance stays started if cmap refuses the new state.
      if (error !== NO_ERROR) this.#runChecks(this.#settings.intervalMs);
      else this.#checks = "stopped";
    } else return;
    this.#replyToTransition(error);
    if (this.running && this.#lacksQuorum) this.#fail("quorum lost");
  }

  /** Called when the partition gains or loses quorum. A lost daemon counts as lost quorum. */
  quorumChanged(quorate: boolean): void {
    if (this.#quorate === quorate) return;
    this.#quorate = quorate;
    if (!this.#settings.policy.quorum) return;
    if (!quorate && this.#checks === "running") this.#fail("quorum lost");
    else if (quorate && this.#checks === "awaitingQuorum") this.#continueStart();
    else if (quorate && this.#lifecycle === "awaitingQuorum") this.#spawn();
  }

  /** Called when the instance closes its end of the channel but keeps running. */
  channelClosed(): void {
    // The instance can no longer be monitored. That is a failure only if its health checks are started.
    if (!this.#settings.plain && this.#started) this.#fail("channel closed");
  }

  /** Called when the process has exited and all its output has been read. */
  exited(exit: InstanceExit): void {
    const { policy, maxRestarts, plain } = this.#settings;
    const failure = this.#failure(exit);
    // If a replacement fails before its start, the cause may be temporary, because an earlier instance did start.
    const failedToRestart = failure.beforeStart && this.#restarts > 0 && exit.code !== 0;
    const hasCompleted = plain && policy.recovery === "quit" && exit.code === 0;
    const hasFailed = failure.reason !== null || (this.#started && !hasCompleted) || failedToRestart;
    // Keys that are left as failed can make the watchdog reset the host. As in C, they are removed if the instance has
    // stopped its checks. Otherwise a network failure that costs all nodes their quorum would reset them all.
    const keys = this.#started || failure.beforeStart ? "leaveFailed" : "remove";
    this.#forgetInstance();
    if (this.#lifecycle === "ended") return;
    if (this.#onExit === "fail") this.#giveUp(failure);
    else if (this.#onExit === "terminate" || !hasFailed) this.#finish({ failed: false, exit });
    else if (policy.recovery === "quit" || this.#restarts >= maxRestarts) this.#giveUp(failure, keys);
    else this.#recover(failure);
  }

  /** Called when the children of an instance that has exited are gone too. */
  childrenEnded(): void {
    if (this.#lifecycle === "awaitingChildren") this.#launch();
  }

  /**
   * Called when the process of the instance could not be spawned.
   * @param outOfResources whether memory, processes or descriptors ran out. The previous instance may have used them
   *   up, so the spawn is retried as after a failure, except for the first instance.
   */
  spawnFailed(outOfResources: boolean): void {
    const failure = this.#failure(null);
    this.#forgetInstance();
    const isRestart = this.#restarts > 0;
    const mayRestart = this.#restarts < this.#settings.maxRestarts && this.#onExit !== "terminate";
    if (outOfResources && isRestart && mayRestart) this.#recover(failure, SPAWN_RETRY_MS);
    else if (isRestart) this.#giveUp(failure);
    else this.#finish({ failed: false, exit: null });
  }

  timerExpired(timer: SupervisionTimer): void {
    if (timer === "check") this.#fail("missed health check");
    else if (timer === "kill") this.#escalation.kill("warning ignored");
    else if (timer === "request") this.#environment.requestCheck();
    else if (timer === "start") this.#environment.startOverdue(this.#instanceId, this.#startOverdueMs);
    else this.#launch();
  }

  /** Ends the supervision. The instance gets the signal, and then SIGKILL if it does not exit. */
  terminate(signal: number): void {
    if (this.#lifecycle === "ended") return;
    if (this.#onExit === "terminate") {
      // A repeated request must not postpone SIGKILL.
      this.#environment.signal(signal, "shutdown");
      return;
    }
    this.#onExit = "terminate";
    this.#clearTimers();
    if (this.#lifecycle !== "spawned") {
      this.#finish({ failed: false, exit: null });
      return;
    }
    this.#environment.signal(signal, "shutdown");
    this.#environment.setTimer("kill", this.#settings.killAfterMs);
  }

  /** Whether the checks are off, and no start or stop is under way. */
  get #idle(): boolean {
    return this.#checks === "notStarted" || this.#checks === "stopped";
  }

  /** Whether the instance has asked for its checks to start, and not yet for them to stop. */
  get #started(): boolean {
    return this.#checks === "running" || this.#checks === "awaitingQuorum" || this.#checks === "starting";
  }

  get #lacksQuorum(): boolean {
    return this.#settings.policy.quorum && !this.#quorate;
  }

  get #startOverdueMs(): number {
    return Math.max(START_OVERDUE_INTERVALS * this.#settings.intervalMs, MIN_START_OVERDUE_MS);
  }

  /** Spawns the next instance, or waits for what prevents that: the children of the last one, or quorum. */
  #launch(): void {
    if (this.#environment.childrenRemain()) {
      this.#lifecycle = "awaitingChildren";
      return;
    }
    this.#instanceId++;
    if (this.#settings.plain && this.#lacksQuorum) {
      this.#lifecycle = "awaitingQuorum";
      this.#environment.publish("waiting for quorum", null);
    } else this.#spawn();
  }

  #spawn(): void {
    this.#lifecycle = "spawned";
    this.#spawnedAtMs = this.#environment.nowMs();
    if (!this.#settings.plain && this.#restarts > 0)
      this.#environment.setTimer("start", this.#startOverdueMs);
    this.#environment.spawn(this.#instanceId);
    if (!this.#settings.plain) return;
    this.#environment.publish("running", null);
    this.#environment.touch();
    this.#runChecks(this.#settings.startTimeoutMs);
  }

  /** Goes on with a start that has quorum, or needs none. `encodeCommand` says which starts get a reply. */
  #continueStart(): void {
    const { cmap } = this.#settings.policy;
    if (cmap) this.#checks = "starting";
    this.#publishTransition("running");
    if (cmap) return;
    this.#completeStart();
    if (this.#settings.policy.quorum) this.#replyToTransition(NO_ERROR);
  }

  #completeStart(): void {
    this.#stoppedAfter = null;
    this.#runChecks(this.#settings.intervalMs);
  }

  /** Publishes the state that a start or stop leads to. With the cmap policy, `statePublished` then completes it. */
  #publishTransition(state: "running" | "stopped"): void {
    const needsConfirmation = this.#settings.policy.cmap;
    if (needsConfirmation) this.#publication++;
    this.#environment.publish(state, needsConfirmation ? this.#publication : null);
  }

  #runChecks(firstCheckMs: number): void {
    this.#checks = "running";
    this.#awaitCheck(firstCheckMs);
  }

  /** Counts any command from the instance as a sign of life. */
  #commandReceived(): void {
    // A remaining child must not bring back a key that the end of the supervision has deleted.
    if (this.#lifecycle !== "spawned") return;
    this.#environment.touch();
    this.#awaitCheck(this.#settings.intervalMs);
  }

  #awaitCheck(ms: number): void {
    if (!this.running || this.#failedFor !== null || this.#onExit === "terminate") return;
    if (ms === NO_TIME_LIMIT) return;
    this.#environment.setTimer("check", ms);
    if (this.#settings.onDemand) this.#environment.setTimer("request", Math.floor(ms / 2));
  }

  #fail(reason: FailureReason): void {
    if (this.#onExit === "terminate") return;
    this.#clearTimers();
    this.#failedFor = reason;
    if (reason === "marked failed") this.#escalation.kill(reason);
    else this.#escalation.escalate(this.#warnSignal, reason);
  }

  /** Replies in the order of the commands, so a pending start or stop holds back later replies. */
  #reply(error: number): void {
    if (this.#idle || this.#checks === "running") {
      this.#environment.reply(error);
    } else if (this.#heldReplies.length < MAX_HELD_REPLIES) {
      this.#heldReplies.push(error);
    } else this.#fail("protocol broken");
  }

  /** Replies to the pending start or stop, and then sends the replies that it has held back. */
  #replyToTransition(error: number): void {
    this.#environment.reply(error);
    for (const held of this.#heldReplies) this.#environment.reply(held);
    this.#heldReplies = [];
  }

  #forgetInstance(): void {
    this.#clearTimers();
    this.#heldReplies = [];
    this.#checks = "notStarted";
    this.#failedFor = null;
    this.#stoppedAfter = null;
    this.#escalation = new Escalation(this.#environment, this.#settings.killAfterMs);
    // A confirmation that is still to come belongs to the old instance.
    this.#publication++;
  }

  #failure(exit: InstanceExit | null): InstanceFailure {
    const beforeStart = this.#checks === "notStarted";
    return { instanceId: this.#instanceId, reason: this.#failedFor ?? this.#stoppedAfter, exit, beforeStart };
  }

  #recover(failure: InstanceFailure, minDelayMs = 0): void {
    this.#restarts++;
    this.#lifecycle = "betweenInstances";
    this.#environment.publish("stopped", null);
    const lifetimeMs = this.#environment.nowMs() - this.#spawnedAtMs;
    const delayMs = Math.max(minDelayMs, this.#restartDelay.takeMs(lifetimeMs, failure.beforeStart));
    this.#environment.restarting(failure, delayMs);
    // That call may have led to `terminate`.
    if (this.#onExit === "terminate") return;
    if (delayMs === 0) this.#launch();
    else this.#environment.setTimer("restart", delayMs);
  }

  #giveUp(failure: InstanceFailure, keys: KeysAtEnd = "leaveFailed"): void {
    this.#environment.givingUp(failure);
    this.#finish({ failed: true, exit: failure.exit }, keys);
  }

  #finish({ failed, exit }: Omit<SupervisionEnd, "restarts">, keys: KeysAtEnd = "remove"): void {
    this.#lifecycle = "ended";
    this.#clearTimers();
    this.#environment.finish({ failed, exit, restarts: this.#restarts }, keys);
  }

  #clearTimers(): void {
    for (const timer of ["check", "request", "kill", "restart", "start"] as const)
      this.#environment.setTimer(timer, null);
  }
}

import { constants } from "node:os";
import { CsError } from "@corosync/client";
import { BYTES, checkArgument, checkOptions, FUNCTION, FUNCTION_OR_NULL, overLimit } from "@corosync/support";
import { daemonCluster } from "../cluster/daemon-cluster.ts";
import { QuorumWatch } from "../cluster/quorum-watch.ts";
import { encodeCommand, isValidSignal, MAX_STORED_BYTES } from "../protocol/commands.ts";
import {
  type InstanceInfo,
  readInstanceVariables,
  removeInstanceVariables,
} from "../protocol/instance-variables.ts";
import { NO_TIME_LIMIT } from "../supervision/supervision-environment.ts";
import { startSupervisor } from "../supervisor/supervise.ts";
import {
  type CompleteOptions,
  completeOptions,
  SUPERVISION_OPTIONS,
  type SupervisionOptions,
} from "../supervisor/supervisor-options.ts";
import { type HealthCallback, Heartbeat } from "./health-callback.ts";
import { SupervisorChannel } from "./supervisor-channel.ts";

/** The exit code of an instance whose supervisor has gone. */
const LOST_EXIT_CODE = 1;

/** Options of `initialize`. */
export interface SamOptions extends SupervisionOptions {
  /**
   * Called in the supervised process when its supervisor process has gone away. By default, the supervised process
   * exits with code 1.
   */
  readonly onSupervisorLost?: () => void;
}

type Status = "new" | "initialized" | "registering" | "registered" | "started" | "finalized";

/** The statuses between `initialize` and `finalize`. */
const IN_USE: readonly Status[] = ["initialized", "registering", "registered", "started"];

/** The options and environment of the program at the time when it called `initialize`. */
interface Session {
  readonly options: CompleteOptions & Omit<SamOptions, keyof CompleteOptions>;
  /** Null in the process that becomes the supervisor. */
  readonly instance: InstanceInfo | null;
  readonly quorum: QuorumWatch | null;
}

/** What an instance has once it has called `register`. */
interface Registration extends InstanceInfo {
  readonly channel: SupervisorChannel;
  readonly heartbeat: Heartbeat;
}

/**
 * The application's interface to the Simple Availability Manager (SAM), which restarts or ends a program that crashes
 * or hangs (spec services 10.2). Use the exported object `sam`; a process needs only one.
 *
 * SAM uses two processes. The original process becomes the supervisor, and runs the program again in a child process.
 * Each such run is called an instance.
 *
 * Call `initialize`, `register` and `start` in this order. A method that is called at the wrong time fails with
 * CS_ERR_BAD_HANDLE.
 */
export class Sam {
  #status: Status = "new";
  /** Null until `initialize` has completed. `#status` changes when it begins, so that a second call is refused. */
  #session: Session | null = null;
  /** Null until an instance has opened its channel. Data and the warning signal are not sent anywhere before that. */
  #registration: Registration | null = null;
  #data: Uint8Array = new Uint8Array(0);
  #warnSignal: number = constants.signals.SIGTERM;
  /** Serializes the commands that expect a reply. */
  #queueTail: Promise<void> = Promise.resolve();

  /**
   * Initializes SAM. This method must be called before any other. The supervised child process calls it too, but there
   * the interval and the recovery policy of the supervisor take precedence over `options`.
   *
   * @throws CsError CS_ERR_INVALID_PARAM for an invalid value, or CS_ERR_BAD_HANDLE if SAM was initialized before. With
   *   the option `quorum`, any error from connecting to the daemon is thrown too.
   * @throws TypeError for an unknown option, or an option of the wrong type
   */
  async initialize(options: SamOptions): Promise<void> {
    this.#require("sam initialize", "new");
    checkOptions(options, { ...SUPERVISION_OPTIONS, onSupervisorLost: FUNCTION }, ["intervalMs", "recovery"]);
    const complete = { ...options, ...completeOptions(options) };
    this.#status = "initialized";
    const instance = readInstanceVariables(process.env);
    try {
      const watched = instance === null && complete.quorum;
      const quorum = watched ? await QuorumWatch.open(options.cluster ?? daemonCluster()) : null;
      this.#session = { options: complete, instance, quorum };
    } catch (error) {
      this.#status = "new";
      throw error;
    }
  }

  /**
   * Splits the program into a supervisor process and a supervised child process, which is called an instance.
   *
   * In the original process, the promise never resolves. That process becomes the supervisor, runs the program again as
   * instance 1, and exits when the supervision ends. In an instance, the promise resolves with the instance's number,
   * which starts at 1 and increases with each restart.
   *
   * Code before this call runs in both processes, and so does every static import. Load the application afterwards,
   * with `await import`.
   *
   * @throws CsError CS_ERR_LIBRARY if no process can be spawned or no supervisor answers. With the option `cmap`, any
   *   error from connecting to the daemon is thrown too.
   */
  async register(): Promise<{ readonly instanceId: number }> {
    this.#require("sam register", "initialized");
    const session = this.#session;
    if (session === null) throw new CsError("CS_ERR_BAD_HANDLE", "sam register");
    // A second call would start a second supervisor, and so run the application twice.
    this.#status = "registering";
    try {
      if (session.instance === null) return await this.#becomeSupervisor(session);
      return await this.#becomeInstance(session.instance, session.options);
    } catch (error) {
      if (this.#status === "registering") this.#status = "initialized";
      throw error;
    }
  }

  /**
   * Starts the health checks. From now on, the supervisor treats a missed check or an exit as a failure. With the
   * option `quorum`, the promise resolves only when this node has quorum.
   */
  async start(): Promise<void> {
    const operation = "sam start";
    const { policy, onDemand, heartbeat } = this.#registrationFor(operation, "registered");
    await this.#enqueue(operation, ["registered"], async (channel) => {
      if (policy.quorum || policy.cmap) await channel.ask(operation, encodeCommand.start());
      else await channel.send(operation, encodeCommand.start());
      // `finalize` may have been called while this waited for quorum.
      this.#require(operation, "registered");
      this.#status = "started";
      if (!onDemand) heartbeat.start();
    });
  }

  /**
   * Stops the health checks. Afterwards, the supervisor does not treat a hang or an exit of this process as a failure.
   *
   * A process that has received the warning signal has already failed. If it calls `stop`, it is not sent SIGKILL, but
   * the recovery policy still applies when it exits, unless it calls `start` again.
   */
  async stop(): Promise<void> {
    const operation = "sam stop";
    const { policy, heartbeat } = this.#registrationFor(operation, "started");
    await this.#enqueue(operation, ["started"], async (channel) => {
      if (policy.cmap) await channel.ask(operation, encodeCommand.stop());
      else await channel.send(operation, encodeCommand.stop());
      heartbeat.stop();
      this.#status = "registered";
    });
  }

  /** Sends a health check, which tells the supervisor that this program is healthy. */
  async hcSend(): Promise<void> {
    const { channel } = this.#registrationFor("sam hc send", "started");
    await channel.send("sam hc send", encodeCommand.heartbeat());
  }

  /**
   * Registers a callback that reports the application's health. Call this method between `register` and `start`.
   *
   * SAM then sends four health checks per interval automatically, for as long as the callback returns true. The
   * callback runs once per interval. With the option `onDemand`, it runs when the supervisor requests a check instead.
   *
   * @param callback the callback, or null to remove it if the application calls `hcSend` itself
   * @throws CsError CS_ERR_INVALID_PARAM if `intervalMs` is 0, or if `callback` is null and no callback is registered
   */
  async hcCallbackRegister(callback: HealthCallback | null): Promise<void> {
    const { intervalMs, heartbeat } = this.#registrationFor("sam hc callback register", "registered");
    checkArgument("callback", callback, FUNCTION_OR_NULL);
    if (intervalMs === NO_TIME_LIMIT || (callback === null && !heartbeat.hasCallback))
      throw new CsError("CS_ERR_INVALID_PARAM", "sam hc callback register");
    heartbeat.set(callback);
  }

  /**
   * Stores data in the supervisor, so that the program can read it with `dataRestore` after a restart. Resolves when
   * the supervisor has received the data.
   *
   * @param data the bytes to store. Null or an empty array deletes the stored data.
   * @throws CsError CS_ERR_TOO_BIG if `data` is longer than `MAX_STORED_BYTES`
   */
  async dataStore(data: Uint8Array | null): Promise<void> {
    this.#require("sam data store", ...IN_USE);
    if (data !== null) checkArgument("data", data, BYTES);
    const copy = Uint8Array.from(data ?? []);
    if (copy.length > MAX_STORED_BYTES)
      throw new CsError("CS_ERR_TOO_BIG", "sam data store", {
        advice: `${overLimit("The data", copy.length, MAX_STORED_BYTES)}.`,
      });
    if (this.#registration !== null)
      await this.#ask("sam data store", encodeCommand.storeData(copy.length), copy);
    this.#data = copy;
  }

  /** Returns the length in bytes of the data that was stored with `dataStore`. */
  async dataGetSize(): Promise<number> {
    this.#require("sam data getsize", ...IN_USE);
    return this.#data.length;
  }

  /**
   * Returns the data that this run or an earlier run of the program stored with `dataStore`, or an empty array if there
   * is none.
   */
  async dataRestore(): Promise<Uint8Array> {
    this.#require("sam data restore", ...IN_USE);
    return this.#data.slice();
  }

  /**
   * Sets the warning signal, which the supervisor sends to a failed process before it sends SIGKILL. The setting also
   * applies after restarts. The signal defaults to SIGTERM.
   *
   * @throws CsError CS_ERR_INVALID_PARAM if the signal is not valid
   */
  async warnSignalSet(signal: NodeJS.Signals | number): Promise<void> {
    this.#require("sam warn signal set", ...IN_USE);
    const number = typeof signal === "number" ? signal : constants.signals[signal];
    if (!isValidSignal(number)) throw new CsError("CS_ERR_INVALID_PARAM", "sam warn signal set");
    if (this.#registration !== null)
      await this.#ask("sam warn signal set", encodeCommand.setWarnSignal(number));
    this.#warnSignal = number;
  }

  /**
   * Marks this program as permanently failed. The supervisor kills this process without a warning signal and does not
   * restart it. The program's state in the daemon's configuration map (cmap) becomes `failed`.
   *
   * @throws CsError CS_ERR_INVALID_PARAM if SAM was initialized without the option `cmap`
   */
  async markFailed(): Promise<void> {
    const { policy, channel } = this.#registrationFor("sam mark failed", "registered", "started");
    if (!policy.cmap) throw new CsError("CS_ERR_INVALID_PARAM", "sam mark failed");
    await channel.send("sam mark failed", encodeCommand.markFailed());
  }

  /**
   * Stops the health checks permanently, with the same effect as `stop`, and ends the use of SAM. The program continues
   * to run. No other method may be called afterwards.
   */
  async finalize(): Promise<void> {
    this.#require("sam finalize", ...IN_USE);
    if (this.#status === "started") await this.stop();
    this.#status = "finalized";
    await this.#session?.quorum?.close();
  }

  async #becomeSupervisor({ options, quorum }: Session): Promise<never> {
    await closeInspector();
    const args = [...process.execArgv, ...process.argv.slice(1)];
    const supervisor = await startSupervisor(quorum, {
      ...options,
      command: process.execPath,
      args,
      health: "commands",
      startTimeoutMs: options.intervalMs,
      env: process.env,
      forwardSignals: true,
      cluster: options.cluster ?? daemonCluster(),
      data: this.#data,
      warnSignal: this.#warnSignal,
    });
    const { exitCode, spawnError } = await supervisor.outcome;
    if (spawnError !== null) throw new CsError("CS_ERR_LIBRARY", "sam register", { cause: spawnError });
    process.exit(exitCode);
  }

  async #becomeInstance(
    instance: InstanceInfo,
    options: Session["options"],
  ): Promise<{ readonly instanceId: number }> {
    removeInstanceVariables(process.env);
    const heartbeat = new Heartbeat(
      instance.intervalMs,
      () => this.#sendBeat(),
      (error) => options.onEvent({ type: "check error", error }),
    );
    let channel: SupervisorChannel;
    try {
      channel = new SupervisorChannel(instance.fd, {
        checkRequested: () => this.#checkRequested(heartbeat),
        lost: () => this.#supervisorLost(options),
      });
    } catch (error) {
      throw new CsError("CS_ERR_LIBRARY", "sam register", { cause: error });
    }
    this.#registration = { ...instance, channel, heartbeat };
    const { data, warnSignal } = await channel.initialState;
    // `finalize` may have been called meanwhile.
    this.#require("sam register", "registering");
    this.#data = data;
    this.#warnSignal = warnSignal;
    this.#status = "registered";
    return { instanceId: instance.instanceId };
  }

  #sendBeat(): void {
    // The error can be ignored, because the channel reports a lost supervisor separately.
    if (this.#status === "started") this.hcSend().catch(() => {});
  }

  #checkRequested(heartbeat: Heartbeat): void {
    if (this.#status === "started") void heartbeat.answer();
  }

  #supervisorLost({ onSupervisorLost }: Session["options"]): void {
    if (this.#status === "finalized") return;
    if (onSupervisorLost === undefined) process.exit(LOST_EXIT_CODE);
    else onSupervisorLost();
  }

  #ask(operation: string, command: Uint8Array, body?: Uint8Array): Promise<void> {
    return this.#enqueue(operation, ["registered", "started"], (channel) =>
      channel.ask(operation, command, body),
    );
  }

  /**
   * Runs requests one after the other, as the lock of libsam does. An earlier one may change the status, so it is
   * checked again.
   */
  async #enqueue(
    operation: string,
    allowed: readonly Status[],
    action: (channel: SupervisorChannel) => Promise<void>,
  ): Promise<void> {
    const before = this.#queueTail;
    const done = Promise.withResolvers<void>();
    this.#queueTail = done.promise;
    await before;
    try {
      const { channel } = this.#registrationFor(operation, ...allowed);
      await action(channel);
    } finally {
      done.resolve();
    }
  }

  #require(operation: string, ...allowed: readonly Status[]): void {
    if (!allowed.includes(this.#status)) throw new CsError("CS_ERR_BAD_HANDLE", operation);
  }

  #registrationFor(operation: string, ...allowed: readonly Status[]): Registration {
    this.#require(operation, ...allowed);
    if (this.#registration === null) throw new CsError("CS_ERR_BAD_HANDLE", operation);
    return this.#registration;
  }
}

/** Frees the port of `--inspect` for the instances, which inherit that option and run the code to debug. */
async function closeInspector(): Promise<void> {
  if (!process.features.inspector) return;
  const inspector = await import("node:inspector");
  if (inspector.url() !== undefined) inspector.close();
}

/**
 * The Simple Availability Manager (SAM) of this process, which restarts or ends the program when it crashes or hangs.
 *
 * @example
 * ```ts
 * import { sam } from "@corosync/sam";
 *
 * await sam.initialize({ intervalMs: 1000, recovery: "restart" });
 * // The original process becomes the supervisor here. The rest runs in a child process.
 * const { instanceId } = await sam.register();
 * await sam.hcCallbackRegister(() => true); // a blocked event loop misses its health checks
 * await sam.start();
 *
 * console.log(`run ${instanceId} is working`);
 *
 * await sam.stop(); // exiting is no longer a failure
 * process.exit();
 * ```
 */
export const sam: Sam = new Sam();

import { randomInt } from "node:crypto";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Cluster, CpgGroup } from "@corosync/client";
import { HAS_PRE_SHARED_KEYS } from "@corosync/ipc/tls";
import { abortable, CsError, type ListenOptions, whenAborted } from "@corosync/service";
import { type EventOf, type EventType, Listeners } from "@corosync/service/internal";
import type { Outcome } from "../protocol/application.ts";
import type { Process, ReplicaEvent, ReplicaHost } from "../protocol/host.ts";
import type { Proposal } from "../protocol/proposals.ts";
import { because, describe, type ReadOnlyCause, type ReadOnlyReason } from "../protocol/read-only-reason.ts";
import { Replica, TICK_MS } from "../protocol/replica.ts";
import { type Serializer, VALUES } from "../protocol/serializer.ts";
import type { StateMachine } from "../protocol/state-machine.ts";
import { LogFile } from "../storage/log-file.ts";
import { LogWriter } from "../storage/log-writer.ts";
import { type NodeList, readNodeList, ringAddress, watchNodeList } from "./node-list.ts";
import { PeerTransport } from "./peer-transport.ts";
import { StateReadiness } from "./readiness.ts";
import { onLimit, type WaitOptions } from "./wait-limit.ts";

/** The options of `replicate` and `replicatedMap`. Their `waitMs` is also the default for all later calls. */
export interface ReplicateOptions extends WaitOptions {
  /**
   * The ids of the nodes that vote. A write is acknowledged when it is on a majority of them, so a short list risks the
   * state on few machines. All programs should name the same ones. Default: those of the cluster's configuration.
   */
  readonly nodes?: readonly number[];
  /**
   * A directory for this member alone, which is created if necessary. A write is acknowledged once a majority has it on
   * disk, so it survives even if all members lose power at once. All members but learners must have a directory, or
   * none. It cannot be combined with `merge`. With `false` the state is in memory, and is lost when the last member ends.
   * Default: a directory under the `stateDirectory` of `openCluster` if the cluster has one, and otherwise `false`.
   */
  readonly storage?: string | false;
  /**
   * Makes this program a learner: it reads and writes like any other, but never votes, counts as a copy or creates the
   * state. It can end at any time at no cost, which suits tools and scripts.
   */
  readonly learner?: boolean;
  /** Calls `recover` whenever the majority is lost. This risks acknowledged writes that only the lost copies had. */
  readonly recover?: boolean;
  /**
   * The TCP port on which other members connect to this one, to get a state of more than 1 MB. The port is open only
   * until they have connected. With `false`, or when no connection can be made, the state goes through the ring, which
   * is slower. Default: any free port. Bun and Deno always use the ring.
   */
  readonly tcpPort?: number | false;
}

/** The longest serialized command. In UTF-8 it always fits into one message of the group. */
const COMMAND_CHARACTERS = 64 * 1024 * 1024;
/** How long an acknowledgement that is probably not needed is held back. A write waits this long if it was needed. */
const HOLD_BACK_MS = 10;
/** The time allowed for connecting and joining, on top of the longest pause between two attempts to reconnect. */
const JOIN_MS = 3000;
/** How long `replicate` waits before it prints a warning with the reason for the delay. */
const WARNING_MS = 4000;
/** The default for how long `close` waits for another member to take over. */
const LEAVE_MS = 30_000;
/** How long a member that has failed or given up still waits for the engine and the others. */
const SHUTDOWN_MS = 1000;
/** Members join under random numbers above all real process ids, which programs in containers can have in common. */
const PIDS = [2 ** 22, 2 ** 31] as const;

/** What `replicate` has found out and opened before there is a replica. */
interface Setup {
  readonly process: Process;
  readonly nodeList: NodeList;
  readonly disk: LogFile | null;
  readonly readiness: StateReadiness;
}

/** A state that the members of a group share. Create one with `replicate`. */
export class Replicated<State, Command, Result> implements AsyncDisposable {
  readonly #name: string;
  readonly #options: ReplicateOptions;
  readonly #serializer: Serializer;
  readonly #replica: Replica<State>;
  readonly #disk: LogFile | null;
  readonly #writer: LogWriter | null;
  readonly #transport: PeerTransport;
  readonly #readiness: StateReadiness;
  readonly #listeners = new Listeners<ReplicaEvent>();
  #nodeList: NodeList;
  /** Aborts with the reason when this member has stopped for good. */
  readonly #stopped = new AbortController();
  /** Functions that check, after each event, whether a wait is over. */
  readonly #conditions = new Set<() => void>();
  /** Outgoing messages that wait until the group has been joined. */
  readonly #early: Uint8Array[] = [];
  #group: CpgGroup | null = null;
  #isFlushDue = false;
  #holdsBack = false;
  /** The error of new calls. */
  #refusal: CsError | null = null;
  #released: Promise<void> | null = null;
  /** Resolves with the reason when this member stops for good. After `close` that is CS_ERR_BAD_HANDLE. */
  readonly ended = new Promise<CsError>((resolve) => {
    whenAborted(this.#stopped.signal, () => resolve(this.#stopped.signal.reason));
  });

  private constructor(
    cluster: Cluster,
    name: string,
    machine: StateMachine<State, Command, Result>,
    options: ReplicateOptions,
    { process, nodeList, disk, readiness }: Setup,
  ) {
    this.#name = name;
    this.#options = options;
    this.#serializer = machine.serializer ?? VALUES;
    this.#disk = disk;
    this.#readiness = readiness;
    const multicast = async (message: Uint8Array) => this.#group?.multicast(message);
    const tcpPort = HAS_PRE_SHARED_KEYS ? (options.tcpPort ?? 0) : false;
    this.#transport = new PeerTransport(process.nodeId, tcpPort, multicast, (text) => this.#warn(text));
    this.#nodeList = nodeList;
    this.#transport.addresses = nodeList.addresses;
    this.#transport.ringAddress = (nodeId) => ringAddress(cluster, nodeId);
    const mode = machine.merge !== undefined ? "merge" : disk === null ? "memory" : "disk";
    this.#replica = new Replica(machine, process, this.#host(), {
      mode: options.learner === true ? null : mode,
      nodes: options.nodes ?? nodeList.voters,
      mayCreate: options.nodes !== undefined || nodeList.isSettled,
      saved: disk?.saved ?? null,
      returnMs: cluster.maxReconnectDelayMs + JOIN_MS,
      recover: options.recover ?? false,
    });
    if (disk !== null) disk.saved = null;
    const failed = (error: unknown) => {
      if (this.#refusal === null) this.#warn(`has stopped: ${(error as CsError).message}`);
      this.#stop(error as CsError);
    };
    this.#writer = disk && new LogWriter(disk, this.#replica.persistence!, () => this.#flushSoon(), failed);
  }

  /** Joins the group; called by `replicate`. */
  static async join<State, Command, Result>(
    cluster: Cluster,
    name: string,
    machine: StateMachine<State, Command, Result>,
    options: ReplicateOptions,
  ): Promise<Replicated<State, Command, Result>> {
    const { nodes, learner } = options;
    const isInMemory = machine.merge !== undefined || learner === true;
    const storage = options.storage ?? (!isInMemory && defaultStorage(cluster, name));
    // A side that adopts another side's state holds its own only in memory until the merge, so a crash would lose it.
    if (storage !== false && isInMemory)
      throw new TypeError(`${name}: storage cannot be combined with merge or learner`);
    if (nodes?.length === 0 || nodes?.every((nodeId) => Number.isInteger(nodeId) && nodeId > 0) === false)
      throw new TypeError(`${name}: nodes must list node ids, but is [${nodes}]`);
    let replicated: Replicated<State, Command, Result> | undefined;
    let disk: LogFile | null = null;
    const limit = new AbortController();
    const { signal } = limit;
    const timeout = () =>
      timeoutError(name, replicated?.readOnlyReason?.message ?? "the engine does not answer");
    const forget = onLimit(options.signal, options.waitMs, timeout, (reason) => limit.abort(reason));
    const readiness = new StateReadiness(cluster, name);
    try {
      const nodeId = await cluster.cpg.localNodeId(signal);
      const nodeList = await readNodeList(cluster, signal);
      if (nodes === undefined && nodeList.voters.length === 0 && machine.merge === undefined) {
        const advice =
          "The configuration has no nodelist with node ids. Name the nodes that vote in the option nodes.";
        throw new CsError("CS_ERR_INVALID_PARAM", name, { advice });
      }
      disk = storage === false ? null : await LogFile.open(storage, { name, nodeId });
      const process = { nodeId, pid: randomInt(...PIDS) };
      replicated = new Replicated(cluster, name, machine, options, { process, nodeList, disk, readiness });
      readiness.joining(replicated);
      await replicated.#start(cluster, process, signal);
      readiness.joined();
      return replicated;
    } catch (error) {
      readiness.remove();
      await (replicated === undefined ? disk?.close() : replicated.close({ waitMs: SHUTDOWN_MS }));
      throw error;
    } finally {
      forget?.();
    }
  }

  /**
   * The local copy of the state. It may be behind writes that other members have acknowledged: await `sync` first if
   * that matters. Change it only by commands.
   */
  get state(): State {
    return this.#replica.state;
  }

  /** The shared time, in milliseconds since 1970, as `apply` would get it now. */
  get timeMs(): number {
    return this.#replica.timeMs;
  }

  /** Whether commands can be applied now. It turns false within about 2 seconds when a majority stops answering. */
  get writable(): boolean {
    return this.readOnlyReason === null;
  }

  /** Why commands have to wait, with the nodes that are missing; null while `writable`. */
  get readOnlyReason(): ReadOnlyReason | null {
    if (this.#refusal !== null) return { ...because("stopped"), message: this.#refusal.message };
    const reason = this.#replica.readOnlyReason;
    return reason && describe(reason, this.#nodeList.names);
  }

  /** Whether this program was among those that began the state as `initial()`, because nobody had one. */
  get created(): boolean {
    return this.#replica.created;
  }

  /** The ids of the members that are here. Each call of `replicate` is a member, and its id begins with its node's. */
  get members(): readonly string[] {
    return this.#replica.members;
  }

  /** The ids of the nodes that vote. */
  get voters(): readonly number[] {
    return this.#replica.voters;
  }

  /** The id of this member, as it appears in `members`. */
  get id(): string {
    return this.#replica.id;
  }

  /**
   * Proposes a command. Every member applies it once, at the same point of the total order.
   * @returns the result of `apply`, as soon as a majority of the nodes has the command
   * @throws any error of `apply`; TypeError for a command that cannot be serialized; CsError CS_ERR_TRY_AGAIN when
   *   `waitMs` is over and the command will not be applied, CS_ERR_LIBRARY when it was sent and its outcome is unknown,
   *   even if the signal ended the wait; the signal's reason when it aborts before the command is sent
   */
  propose(command: Command, options?: WaitOptions): Promise<Result> {
    return new Promise((resolve, reject) => {
      const text = this.#serializer.stringify(command);
      if (!text || text.includes("\n"))
        throw new TypeError(`${this.#name}: the serializer must return one line`);
      if (text.length > COMMAND_CHARACTERS)
        throw new CsError("CS_ERR_TOO_BIG", `propose of ${text.length} characters to ${this.#name}`);
      this.#submit(text, options, resolve, reject);
    });
  }

  /**
   * Resolves when `state` has every write that any member had acknowledged before this call. Concurrent calls share one
   * round through the ring, which needs a majority.
   * @throws CsError CS_ERR_TRY_AGAIN when `waitMs` is over; the signal's reason when it aborts
   */
  sync(options?: WaitOptions): Promise<void> {
    return new Promise((resolve, reject) => this.#submit(null, options, resolve, reject));
  }

  /**
   * Goes on with the newest copy that is here, although the majority is lost. Writes that only the lost copies had are
   * given up. It still needs programs on a majority of `nodes`, and does nothing while there is a quorum.
   * @throws CsError CS_ERR_TRY_AGAIN when `waitMs` is over; the signal's reason when it aborts
   */
  async recover(options?: WaitOptions): Promise<void> {
    this.#replica.setRecovering(true);
    try {
      await this.#until(() => this.writable, options?.signal, options?.waitMs ?? this.#options.waitMs);
    } finally {
      this.#replica.setRecovering(false);
    }
  }

  /** Calls `listener` with each event of that type, until the function it returns is called. */
  on<T extends EventType<ReplicaEvent>>(
    type: T,
    listener: (event: EventOf<ReplicaEvent, T>) => void,
    options?: ListenOptions,
  ): () => void {
    return this.#listeners.on(type, listener, options);
  }

  /**
   * Leaves the group. A member without `storage` first hands its node's vote to another one, and waits for that one to
   * have the state; a member with `storage` waits for its last writes. When `waitMs` is over, 30 seconds by default, or
   * the signal aborts, it leaves regardless. A directory on a disk that hangs stays in use until the disk answers.
   */
  async close({ signal, waitMs = this.#options.waitMs ?? LEAVE_MS }: WaitOptions = {}): Promise<void> {
    const limit = new AbortController();
    const forget = onLimit(signal, Math.max(1, waitMs), Error, () => limit.abort());
    this.#readiness.remove();
    if (this.#refusal === null) {
      this.#refusal = new CsError("CS_ERR_BAD_HANDLE", `${this.#name} was closed`);
      this.#replica.leave();
    }
    await this.#until(() => this.#replica.hasLeft, limit.signal, undefined).catch(() => undefined);
    this.#stop(this.#refusal);
    // A directory should be free when this returns, so a healthy disk gets a moment even after the limit.
    const overdue = new Promise((resolve) =>
      whenAborted(limit.signal, () => resolve(delay(SHUTDOWN_MS, undefined, { ref: false }))),
    );
    await Promise.race([this.#released, overdue]).finally(forget);
  }

  /** Leaves the group at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #start(cluster: Cluster, { pid }: Process, limit: AbortSignal): Promise<void> {
    const replica = this.#replica;
    const stopped = this.#stopped.signal;
    const signal = AbortSignal.any([limit, stopped]);
    const timer = setInterval(
      this.#flushAfter<void>(() => replica.tick()),
      TICK_MS,
    );
    const warning = setTimeout(
      () => this.#warn(`is waiting: ${this.readOnlyReason?.message ?? "no answer yet"}`),
      WARNING_MS,
    );
    const removeHook = cluster.beforeClose(() => this.close());
    whenAborted(stopped, () => {
      clearInterval(timer);
      removeHook();
    });
    try {
      const watching = watchNodeList(cluster, stopped, (nodeList) => {
        const { addresses, voters, isSettled } = nodeList;
        this.#nodeList = nodeList;
        this.#transport.addresses = addresses;
        if (this.#options.nodes === undefined && voters.length > 0) replica.setNodes(voters, isSettled);
      });
      await abortable(watching, signal);
      this.#group = await cluster.cpg.join(`replica:${this.#name}`, {
        pid,
        signal,
        receiver: {
          message: (nodeId, pid, data) => this.#receive(nodeId, pid, data.subarray()),
          membership: this.#flushAfter(({ members }) => replica.membership(members)),
          configuration: this.#flushAfter(({ ringId, members }) =>
            replica.configuration(`${ringId.representative}.${ringId.sequence}`, members),
          ),
          disconnected: this.#flushAfter(() => replica.disconnected()),
        },
      });
      for (const message of this.#early.splice(0)) this.#send(message);
      void this.#group.closed.then((cause) =>
        this.#stop(
          new CsError("CS_ERR_LIBRARY", this.#name, {
            advice: "The connection to this node's engine was lost.",
            cause,
          }),
        ),
      );
      await this.#until(() => replica.isReady, limit, undefined);
    } finally {
      clearTimeout(warning);
    }
  }

  #host(): ReplicaHost {
    return {
      send: (message) => this.#send(message),
      stream: (messages, transfer) =>
        void this.#transport.send(transfer, messages).then(() => this.#flushSoon()),
      offered: ({ nodeId, pid }, offer) =>
        this.#transport.receive(nodeId, offer, (bytes) => this.#receive(nodeId, pid, bytes)),
      notify: (event) => queueMicrotask(() => this.#notify(event)),
      failed: (error) => queueMicrotask(() => this.#stop(error)),
      monotonicMs: () => performance.now(),
      wallClockMs: () => Date.now(),
      random: () => randomInt(2 ** 48 - 1),
    };
  }

  #notify(facts: ReplicaEvent<ReadOnlyCause>): void {
    const { names } = this.#nodeList;
    const event = "reason" in facts ? { ...facts, reason: describe(facts.reason, names) } : facts;
    // These may mean lost writes, so they are reported even if the program does not listen.
    if (event.type === "majorityLost") this.#warn(`has lost its majority: ${event.reason.message}`);
    if (event.type === "recovered")
      this.#warn("continues without its majority, and may be missing acknowledged writes");
    if (event.type === "conflict")
      this.#warn(`lacks writes that a program on node ${names.get(event.nodeId) ?? event.nodeId} has`);
    if (event.type === "unserializable")
      this.#warn(`cannot be copied to other members until a command corrects its state: ${event.error}`);
    this.#listeners.emit(event);
  }

  #submit(
    text: string | null,
    { signal, waitMs = this.#options.waitMs }: WaitOptions = {},
    resolve: (value: never) => void,
    reject: (error: unknown) => void,
  ): void {
    signal?.throwIfAborted();
    if (this.#refusal !== null) throw this.#refusal;
    const settle = (outcome: Outcome) => {
      forget?.();
      if (outcome === "unknown") reject(this.#unknownOutcome());
      else if ("error" in outcome) reject(outcome.error);
      else resolve(outcome.value as never);
    };
    const proposal: Proposal = { text, settle };
    const timeout = () => timeoutError(this.#name, this.readOnlyReason?.message, text !== null);
    const forget = onLimit(signal, waitMs, timeout, (reason) => this.#giveUp(proposal, reason));
    this.#replica.propose(proposal);
    this.#flushSoon();
  }

  /** @param error the error for a proposal that will have no effect */
  #giveUp(proposal: Proposal, error: unknown): void {
    proposal.settle(this.#replica.withdraw(proposal) || proposal.text === null ? { error } : "unknown");
  }

  #unknownOutcome(): CsError {
    const { readOnlyReason } = this;
    return new CsError("CS_ERR_LIBRARY", `propose to ${this.#name}`, {
      advice: `The command was sent, and may or may not be applied${readOnlyReason === null ? "" : `: ${readOnlyReason.message}`}.`,
      ...(this.#refusal === null ? {} : { cause: this.#refusal }),
    });
  }

  /** Waits for a condition. @throws the error with which this member stops */
  #until(holds: () => boolean, signal: AbortSignal | undefined, waitMs: number | undefined): Promise<void> {
    const stopped = this.#stopped.signal;
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const end = (settle: () => void) => {
        forget?.();
        this.#conditions.delete(check);
        settle();
      };
      const check = () => {
        if (stopped.aborted) end(() => reject(stopped.reason));
        else if (holds()) end(resolve);
      };
      const timeout = () => timeoutError(this.#name, this.readOnlyReason?.message);
      const forget = onLimit(signal, waitMs, timeout, (reason) => end(() => reject(reason)));
      this.#conditions.add(check);
      check();
    });
  }

  #receive(nodeId: number, pid: number, message: Uint8Array): void {
    this.#replica.message(nodeId, pid, message);
    this.#flushSoon();
  }

  #flushAfter<Event>(work: (event: Event) => void): (event: Event) => void {
    return (event) => {
      work(event);
      this.#flushSoon();
    };
  }

  /** Flushes after all pending promise callbacks, so that the commands which they propose share one message. */
  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    void Promise.resolve().then(() => process.nextTick(this.#flush));
  }

  readonly #flush = (): void => {
    this.#isFlushDue = false;
    if (this.#stopped.signal.aborted) return;
    const holdsBack = this.#replica.flush();
    this.#writer?.write();
    for (const check of this.#conditions) check();
    if (!holdsBack || this.#holdsBack) return;
    this.#holdsBack = true;
    setTimeout(() => {
      this.#holdsBack = false;
      this.#replica.flush(true);
    }, HOLD_BACK_MS);
  };

  #send(message: Uint8Array): void {
    if (this.#group === null) this.#early.push(message);
    else this.#group.multicast(message).catch(this.#refused);
  }

  /**
   * A multicast fails when the engine is lost, which the replica hears of by itself. If it fails for another reason,
   * as the state of a side may for its size, the replica would wait for it for ever.
   */
  readonly #refused = (error: CsError): void => {
    if (error.code === "CS_ERR_TOO_BIG" || error.code === "CS_ERR_INTERRUPT") this.#stop(error);
  };

  #stop(error: CsError): void {
    if (this.#stopped.signal.aborted) return;
    const wasWritable = this.writable;
    this.#refusal ??= error;
    this.#stopped.abort(this.#refusal);
    for (const proposal of this.#replica.unsettled.reverse()) this.#giveUp(proposal, this.#refusal);
    for (const check of this.#conditions) check();
    if (wasWritable) this.#listeners.emit({ type: "readOnly", reason: this.readOnlyReason! });
    this.#released = this.#release();
  }

  /** Leaves the group and closes the directory, so that another member can open it. */
  async #release(): Promise<void> {
    this.#transport.close();
    // An engine that hangs would never answer. It sees this member go once it runs again.
    await Promise.race([this.#group?.close(), delay(SHUTDOWN_MS, undefined, { ref: false })]);
    await this.#writer?.end();
    await this.#disk?.close();
  }

  #warn(text: string): void {
    process.emitWarning(`${this.#name} ${text}`, "ReplicaWarning");
  }
}

/** Names that differ get directories that differ, also on a file system that ignores case. */
function defaultStorage({ stateDirectory }: Cluster, name: string): string | false {
  if (stateDirectory === undefined) return false;
  const escaped = name.replace(/[^a-z0-9_-]/gu, (other) =>
    Buffer.from(other).toString("hex").replace(/../g, "%$&"),
  );
  return join(stateDirectory, `replica-${escaped}`);
}

function timeoutError(name: string, reason: string | undefined, isCommand = false): CsError {
  const advice = `${isCommand ? "The command was not applied" : "Timed out after waitMs"}: ${reason ?? "no answer yet"}.`;
  return new CsError("CS_ERR_TRY_AGAIN", name, { advice });
}

/**
 * Shares a state with all programs of the cluster that call this with the same name. Resolves when this program has
 * the state and a majority of the nodes has a member.
 * @throws CsError CS_ERR_TRY_AGAIN when `waitMs` is over, CS_ERR_VERSION when the state has a version that `machine`
 *   lacks, CS_ERR_NOT_EXIST when the state was lost meanwhile, CS_ERR_EXIST when `storage` holds writes that the others
 *   lack, CS_ERR_INVALID_PARAM when the others differ in `storage` or `merge` or the directory is not this member's,
 *   CS_ERR_BUSY when it is in use, CS_ERR_FAILED_OPERATION when it is damaged or `restore` fails; TypeError for an
 *   invalid state machine or option; the signal's reason when it aborts
 */
export function replicate<State, Command, Result>(
  cluster: Cluster,
  name: string,
  machine: StateMachine<State, Command, Result>,
  options: ReplicateOptions = {},
): Promise<Replicated<State, Command, Result>> {
  return Replicated.join(cluster, name, machine, options);
}

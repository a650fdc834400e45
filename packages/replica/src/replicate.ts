import type { Cluster, CpgGroup } from "@corosync/client";
import {
  abortable,
  CsError,
  type EventOf,
  type EventType,
  Listeners,
  type ListenOptions,
  pause,
  whenAborted,
} from "@corosync/service";
import type { Outcome, StateMachine } from "./application.ts";
import { Courier } from "./courier.ts";
import { Keeper } from "./keeper.ts";
import type { LevelDisk, Owner } from "./level-disk.ts";
import { Replica } from "./replica.ts";
import type { Proposal } from "./replica-host.ts";

/** The options of `replicate` and `replicatedMap`. */
export interface ReplicateOptions {
  /**
   * How long a command may wait for a majority, in milliseconds. With 0 it fails at once if there is no majority. By
   * default there is no limit.
   */
  readonly waitMs?: number;
  /**
   * Nodes that are known to be dead, for example through fencing, and have not restarted. The group does not wait for a
   * newer state from them, so some writes are lost if one of them is in fact alive. With `storage`, list the nodes
   * whose directories are lost for good or never existed; the list then applies only until this program has the state.
   */
  readonly deadNodes?: readonly number[];
  /**
   * A directory for this member alone, which is created if necessary. A write is acknowledged once a majority has it on
   * disk, so it survives even if all members lose power at once. All members must have a directory, or none. It cannot
   * be combined with `merge`. By default the state is in memory, and is lost when the last member ends.
   */
  readonly storage?: string;
  /**
   * The TCP port on which other members connect to this one, to get a state of more than 1 MB, or its commands while
   * it is the only writer. The port is open only until they have connected. With `false`, or when no connection can be
   * made, everything goes through the ring, which is slower. Default: any free port.
   */
  readonly tcpPort?: number | false;
  /** Aborts the initial wait for the state. */
  readonly signal?: AbortSignal;
}

/** `writable` or `readOnly` when a majority is gained or lost; `replaced` when this copy differed from the others. */
export type ReplicatedEvent = { readonly type: "writable" | "readOnly" | "replaced" };

const TICK_MS = 250;
/** The longest command, as JSON. In UTF-8 it always fits into one message of the group. */
const COMMAND_CHARACTERS = 64 * 1024 * 1024;
/** How long a confirmation that is probably not needed is held back. A write waits this long if it was needed. */
const HOLD_BACK_MS = 10;
/** The time allowed for connecting and joining, on top of the longest pause between two attempts to reconnect. */
const JOIN_MS = 3000;
/** How long `replicate` waits before it prints a warning with the reason for the delay. */
const PATIENCE_MS = 4000;
/** How long `close` waits for this member to be removed from the voters. */
const LEAVE_MS = 1000;

/** A proposal with the promise that waits for it. */
interface Waiting extends Proposal {
  readonly resolve: (result: never) => void;
  readonly reject: (error: unknown) => void;
  /** Stops listening to the signal. */
  readonly forget: (() => void) | undefined;
  /** The deadline for finding a majority, on the monotonic clock. Null if there is none or the wait was given up. */
  untilMs: number | null;
}

/** A state that the members of a group share. Create one with `replicate`. */
export class Replicated<State, Command, Result> implements AsyncDisposable {
  readonly #name: string;
  readonly #cluster: Cluster;
  readonly #options: ReplicateOptions;
  readonly #replica: Replica<State, Command, Result>;
  readonly #disk: LevelDisk | null;
  readonly #keeper: Keeper | null;
  readonly #courier: Courier;
  #deadNodes: readonly number[];
  readonly #listeners = new Listeners<ReplicatedEvent>();
  /** Outgoing messages that wait until the group has been joined. */
  #early: Uint8Array[] = [];
  #group: CpgGroup | null = null;
  #flushing = false;
  #holdsBack = false;
  #error: CsError | null = null;
  #timer: NodeJS.Timeout | null = null;
  #resolveReady!: (noError: null) => void;
  readonly #ready = new Promise<null>((resolve) => {
    this.#resolveReady = resolve;
  });
  #resolveEnded!: (reason: CsError) => void;
  /** Resolves with the reason when this member stops for good. After `close` that is CS_ERR_BAD_HANDLE. */
  readonly ended = new Promise<CsError>((resolve) => {
    this.#resolveEnded = resolve;
  });

  private constructor(
    cluster: Cluster,
    name: string,
    machine: StateMachine<State, Command, Result>,
    options: ReplicateOptions,
    nodeId: number,
    disk: LevelDisk | null,
  ) {
    this.#cluster = cluster;
    this.#name = name;
    this.#options = options;
    this.#disk = disk;
    this.#deadNodes = options.deadNodes ?? [];
    const { longestPauseMs } = cluster;
    this.#courier = new Courier(
      nodeId,
      options.tcpPort ?? 0,
      async (message) => this.#group?.multicast(message),
      (text) => process.emitWarning(`${name} ${text}`, "ReplicaWarning"),
    );
    this.#replica = new Replica(
      machine,
      { nodeId, pid: process.pid },
      {
        send: (message) => this.#send(message),
        promise: (message) => (this.#keeper === null ? this.#send(message) : this.#keeper.promise(message)),
        stream: (messages, to, number) =>
          void this.#courier.send(to, number, messages).then(() => this.#flushSoon()),
        offered: (sender, offer) =>
          this.#courier.receive(sender.nodeId, offer, (bytes) =>
            this.#take(sender.nodeId, sender.pid, bytes),
          ),
        invite: (term, count, take) => this.#courier.invite(term, count, this.#flushAfter(take)),
        accept: ({ nodeId }, invitation, take) =>
          this.#courier.accept(nodeId, invitation, this.#flushAfter(take)),
        settled: (proposal, outcome) => this.#settled(proposal as Waiting, outcome),
        changed: () => this.#changed(),
        diverged: () => this.#listeners.tell({ type: "replaced" }),
        failed: (reason, cause) => this.#fail(reason, cause),
        nowMs: () => performance.now(),
        timeMs: () => Date.now(),
        random: () => Math.floor(Math.random() * 2 ** 32),
      },
      {
        returnMs: longestPauseMs === 0 ? 0 : longestPauseMs + JOIN_MS,
        ...(disk === null ? {} : { disk }),
      },
    );
    const fail = (error: unknown) => this.#stop(error as CsError);
    this.#keeper = disk && new Keeper(disk, this.#replica, (message) => this.#send(message), fail);
  }

  /** Joins the group; called by `replicate`. */
  static async join<State, Command, Result>(
    cluster: Cluster,
    name: string,
    machine: StateMachine<State, Command, Result>,
    options: ReplicateOptions,
  ): Promise<Replicated<State, Command, Result>> {
    const { signal, storage } = options;
    // A side that adopts another side's state holds its own only in memory until the merge, so a crash would lose it.
    if (storage !== undefined && machine.merge !== undefined)
      throw new TypeError("replicate: a state with merge can not have storage");
    const nodeId = await cluster.cpg.localNodeId(signal);
    const { version = "" } = machine;
    const disk = storage === undefined ? null : await openDisk(storage, { name, nodeId, version });
    let replicated: Replicated<State, Command, Result>;
    try {
      replicated = new Replicated(cluster, name, machine, options, nodeId, disk);
    } catch (cause) {
      await disk?.close();
      const advice = `The state in ${storage} can not be restored.`;
      throw new CsError("CS_ERR_VERSION", name, { advice, cause });
    }
    try {
      await replicated.#start(signal);
    } catch (error) {
      await replicated.close();
      throw error;
    }
    return replicated;
  }

  /** The local copy of the state, with all commands that a majority is known to have. Change it only by commands. */
  get state(): State {
    return this.#replica.state;
  }

  /** Whether a majority is here, so that commands can be applied now. */
  get writable(): boolean {
    return this.#replica.writable;
  }

  /** A description of why commands have to wait, or null if they do not or the wait will be brief. */
  get obstacle(): string | null {
    return this.#replica.obstacle;
  }

  /** Ids of the members that are here; each call of `replicate` is a member. */
  get members(): readonly string[] {
    return this.#replica.present;
  }

  /** The ids of the members that count towards a majority, including absent ones. */
  get voters(): readonly string[] {
    return this.#replica.voters;
  }

  /** The id of this member, as it appears in `members`. */
  get id(): string {
    return this.#replica.id;
  }

  /** Whether this member should do the tasks that need only one member. During a partition, two may think so. */
  get isFirst(): boolean {
    return this.#replica.writable && this.#replica.isFirst;
  }

  /**
   * Proposes a command. Every member applies it once, at the same place in the total order.
   * @returns the result of `apply`, as soon as a majority has the command
   * @throws any error of `apply`; CsError CS_ERR_TRY_AGAIN when the command was not and will not be applied,
   *   CS_ERR_LIBRARY when it was sent and its outcome is unknown, even if the signal ended the wait; the signal's
   *   reason when it aborts before the command is sent
   */
  propose(command: Command, { signal }: { readonly signal?: AbortSignal } = {}): Promise<Result> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      if (this.#error !== null) throw this.#error;
      const { waitMs } = this.#options;
      if (waitMs === 0 && this.#replica.obstacle !== null) throw this.#refusal();
      const text = JSON.stringify(command);
      if (text === undefined) throw new TypeError("propose: a command is what JSON can say");
      if (text.length > COMMAND_CHARACTERS)
        throw new CsError("CS_ERR_TOO_BIG", `propose of ${text.length} characters to ${this.#name}`);
      const forget = signal && whenAborted(signal, () => this.#giveUp(waiting, () => signal.reason));
      const untilMs = waitMs === undefined ? null : performance.now() + waitMs;
      const waiting: Waiting = { text, resolve, reject, forget, untilMs };
      this.#replica.propose(waiting);
      this.#flushSoon();
    });
  }

  /** Calls `listener` with each event of that type, until the function it returns is called. */
  on<T extends EventType<ReplicatedEvent>>(
    type: T,
    listener: (event: EventOf<ReplicatedEvent, T>) => void,
    options?: ListenOptions,
  ): () => void {
    return this.#listeners.on(type, listener, options);
  }

  /**
   * Removes an absent member from the voters, once a majority agrees. With `storage`, it would otherwise remain one.
   * @param id one of `voters`
   */
  forget(id: string): void {
    this.#replica.forget(id);
  }

  /**
   * Leaves the group. This member stops being a voter, so the others need not wait for it. With `storage` it remains a
   * voter, because it can return with its state.
   */
  async close(): Promise<void> {
    // The acknowledged writes of this member's former side may exist nowhere else.
    while (this.#replica.isMerging && this.#error === null && this.obstacle === null)
      await pause(TICK_MS, undefined);
    this.#error ??= new CsError("CS_ERR_BAD_HANDLE", `${this.#name} was closed`);
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
    const group = this.#group;
    if (group !== null && this.#disk === null && this.writable && this.voters.length > 1) {
      this.#replica.leave();
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, LEAVE_MS);
        this.#listeners.on("readOnly", () => {
          clearTimeout(timer);
          resolve();
        });
      });
    }
    this.#courier.close();
    await group?.close();
    await this.#letGoOfDisk();
    this.#end(this.#error);
  }

  /** Leaves the group at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #start(signal: AbortSignal | undefined): Promise<void> {
    await this.#readNodes();
    await this.#keeper?.begin();
    const replica = this.#replica;
    const group = await this.#cluster.cpg.join(`replica:${this.#name}`, {
      ...(signal === undefined ? {} : { signal }),
      receiver: {
        message: (nodeId, pid, data) => this.#take(nodeId, pid, data.subarray()),
        membership: this.#flushAfter(({ members }) => replica.membership(members)),
        configuration: this.#flushAfter(({ ringId, members }) => {
          replica.configuration(`${ringId.representative}.${ringId.sequence}`, members);
          // A reload may have changed the list of nodes. If the request fails, the old list stays in use.
          this.#readNodes().catch(() => undefined);
        }),
        disconnected: () => replica.disconnected(),
      },
    });
    this.#group = group;
    for (const message of this.#early.splice(0)) this.#send(message);
    void group.closed.then((error) => {
      replica.disconnected();
      const ended = new CsError("CS_ERR_LIBRARY", this.#name, error === null ? {} : { cause: error });
      this.#end(ended);
      this.#courier.close();
      if (this.#timer !== null) clearInterval(this.#timer);
      void this.#letGoOfDisk();
    });
    this.#timer = setInterval(() => this.#tick(), TICK_MS);
    const warning = setTimeout(() => this.#warn(), PATIENCE_MS);
    try {
      const error = await abortable(Promise.race([this.ended, this.#ready]), signal);
      if (error !== null) throw error;
    } finally {
      clearTimeout(warning);
    }
    if (this.#disk === null) return;
    this.#deadNodes = [];
    await this.#readNodes();
  }

  /** Reads the nodes from the cluster's configuration, since any of them may have a newer state. */
  async #readNodes(): Promise<void> {
    const keys = new Map<string, string>();
    for await (const [key, { value }] of this.#cluster.cmap.entries("nodelist.node."))
      keys.set(key, `${value}`);
    const nodes: number[] = [];
    const addresses = new Map<number, string>();
    for (const [key, nodeId] of keys) {
      if (!key.endsWith(".nodeid")) continue;
      nodes.push(Number(nodeId));
      const links = key.replace("nodeid", "ring");
      const link = [...keys.keys()].find((other) => other.startsWith(links));
      if (link !== undefined) addresses.set(Number(nodeId), keys.get(link)!);
    }
    this.#courier.addresses = addresses;
    this.#replica.setNodes(nodes, this.#deadNodes);
  }

  #take(nodeId: number, pid: number, message: Uint8Array): void {
    this.#replica.message(nodeId, pid, message);
    this.#flushSoon();
  }

  #tick(): void {
    const nowMs = performance.now();
    this.#replica.tick();
    // `waitMs` limits only the wait for a majority, so commands do not time out while there is one.
    if (!this.#replica.writable)
      for (const waiting of this.#waiting)
        if (waiting.untilMs !== null && waiting.untilMs < nowMs) this.#giveUp(waiting, () => this.#refusal());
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
    if (this.#flushing) return;
    this.#flushing = true;
    void Promise.resolve().then(() => process.nextTick(this.#flush));
  }

  readonly #flush = (): void => {
    this.#flushing = false;
    if (!this.#replica.flush() || this.#holdsBack) return;
    this.#holdsBack = true;
    setTimeout(() => {
      this.#holdsBack = false;
      this.#replica.flush(true);
    }, HOLD_BACK_MS);
  };

  #send(message: Uint8Array): void {
    if (this.#group === null) this.#early.push(message);
    // A multicast fails when the engine is lost. The replica is told of the loss, and resends the messages it needs to.
    else this.#group.multicast(message).catch(this.#refused);
  }

  /** Only the state of a side can be too large, and sending it again would not help. */
  readonly #refused = (error: CsError): void => {
    if (error.code === "CS_ERR_TOO_BIG") this.#stop(error);
  };

  get #waiting(): readonly Waiting[] {
    return this.#replica.unsettled as readonly Waiting[];
  }

  #settled(waiting: Waiting, outcome: Outcome): void {
    waiting.forget?.();
    if (outcome === "unknown") waiting.reject(this.#doubt());
    else if ("error" in outcome) waiting.reject(outcome.error);
    else waiting.resolve(outcome.value as never);
  }

  /** @param reason the error for a command that has not been sent */
  #giveUp(waiting: Waiting, reason: () => unknown): void {
    waiting.forget?.();
    waiting.untilMs = null;
    waiting.reject(this.#replica.withdraw(waiting) ? reason() : this.#doubt());
  }

  #doubt(): CsError {
    return new CsError("CS_ERR_LIBRARY", `propose to ${this.#name}`, {
      advice: "The command was sent, and nobody knows whether it is applied.",
      ...(this.#error === null ? {} : { cause: this.#error }),
    });
  }

  #refusal(): CsError {
    const { obstacle } = this.#replica;
    return new CsError("CS_ERR_TRY_AGAIN", `propose to ${this.#name}`, {
      advice: `The command was not applied: ${obstacle ?? "there is no majority yet"}.`,
    });
  }

  #changed(): void {
    const { writable } = this.#replica;
    if (writable) this.#resolveReady(null);
    this.#listeners.tell({ type: writable ? "writable" : "readOnly" });
  }

  #fail(reason: string, cause: unknown): void {
    const advice = cause instanceof Error ? `${reason}: ${cause.message}.` : `${reason}.`;
    this.#stop(new CsError("CS_ERR_VERSION", this.#name, { advice, cause }));
  }

  #stop(error: CsError): void {
    this.#end(error);
    void this.close();
  }

  /** Closes the directory, so that another member can open it, such as a later one in this program. */
  async #letGoOfDisk(): Promise<void> {
    await this.#keeper?.end();
    await this.#disk?.close();
  }

  #end(error: CsError): void {
    this.#error ??= error;
    this.#resolveEnded(this.#error);
    for (const waiting of this.#waiting) this.#giveUp(waiting, () => error);
  }

  #warn(): void {
    const { obstacle } = this.#replica;
    if (obstacle !== null)
      process.emitWarning(`${this.#name} is not there yet: ${obstacle}`, "ReplicaWarning");
  }
}

/** Imports LevelDB on demand, so that programs without `storage` do not need it. */
async function openDisk(directory: string, owner: Owner): Promise<LevelDisk> {
  const { LevelDisk } = await import("./level-disk.ts").catch((cause: unknown) => {
    const advice = "It needs the package classic-level, which is not installed or does not run here.";
    throw new CsError("CS_ERR_NOT_SUPPORTED", `storage ${directory}`, { advice, cause });
  });
  return LevelDisk.open(directory, owner);
}

/**
 * Shares a state with all programs of the cluster that call this with the same name. Resolves when this program has
 * the state and counts as a member.
 * @throws CsError CS_ERR_VERSION when the others' state, or that in `storage`, has another version or cannot be
 *   restored; for `storage` also CS_ERR_BUSY when it is in use, CS_ERR_INVALID_PARAM when it belongs to another
 *   state or node, and CS_ERR_FAILED_OPERATION when it is damaged or cannot be written; any error of joining a group;
 *   the signal's reason when it aborts
 */
export function replicate<State, Command, Result>(
  cluster: Cluster,
  name: string,
  machine: StateMachine<State, Command, Result>,
  options: ReplicateOptions = {},
): Promise<Replicated<State, Command, Result>> {
  return Replicated.join(cluster, name, machine, options);
}

import { randomInt } from "node:crypto";
import { setTimeout as delay, setImmediate as nextTurn } from "node:timers/promises";
import type { Cluster, CpgGroup } from "@corosync/client";
import { CsError, whenAborted } from "@corosync/service";
import { joinFields } from "../protocol/fields.ts";
import type { Process, ReplicaEvent, ReplicaHost } from "../protocol/host.ts";
import type { Outcome, Proposal } from "../protocol/proposals.ts";
import { describe, type ReadOnlyCause, type ReadOnlyReason } from "../protocol/read-only-reason.ts";
import { Replica, TICK_MS } from "../protocol/replica.ts";
import { openDirectory } from "../storage/directory.ts";
import { LogFile, storageError } from "../storage/log-file.ts";
import { LogWriter } from "../storage/log-writer.ts";
import { type NodeList, ringAddress } from "./node-list.ts";
import { PeerTransport } from "./peer-transport.ts";
import type { StoreSettings } from "./store-settings.ts";
import { StoreState } from "./store-state.ts";

/** What a store reports to those that use it in its own thread. */
export interface StoreListener {
  /** Called after each batch of events, and after each tick. */
  flushed(isTick: boolean): void;
  notify?(event: ReplicaEvent): void;
}

const MIB = 1024 * 1024;
/** How long an acknowledgement that is probably not needed is held back. A write waits this long if it was needed. */
const HOLD_BACK_MS = 10;
/** The time allowed for connecting and joining, on top of the longest pause between two attempts to reconnect. */
const JOIN_MS = 3000;
/** How long a member that stops still waits for its engine. */
const SHUTDOWN_MS = 1000;
/** Members join under random numbers above all real process ids, which programs in containers can have in common. */
const PIDS = [2 ** 22, 2 ** 31] as const;
/** Each member removes expired entries this much later than the one before it, and so steps in if that one hangs. */
const EXPIRY_MS = 400;
const EXPIRED_KEYS = 1000;

/** One member of a store: it connects a replica and its state to a process group, a disk and timers. */
export class Store {
  readonly state = new StoreState(randomInt(2 ** 31));
  readonly replica: Replica;
  readonly listeners = new Set<StoreListener>();
  readonly #process: Process;
  readonly #file: LogFile | null;
  readonly #writer: LogWriter | null;
  readonly #transport: PeerTransport;
  readonly #stopped = new AbortController();
  /** Outgoing messages that wait until the group has been joined. */
  readonly #early: Uint8Array[] = [];
  #names: NodeList["names"] = new Map();
  #group: CpgGroup | null = null;
  #isFlushDue = false;
  #isTickDue = false;
  #holdsBack = false;
  #expiring = 0;
  #release!: (released: Promise<void>) => void;
  /** Resolves when the store has stopped, left its group and released its directory. */
  readonly released = new Promise<void>((resolve) => {
    this.#release = resolve;
  });

  private constructor(
    readonly settings: StoreSettings,
    nodeId: number,
    file: LogFile | null,
    reconnectMs: number,
    readonly warn: (text: string) => void,
  ) {
    const { learner, nodes, maxStoreBytes } = settings;
    this.#process = { nodeId, pid: randomInt(...PIDS) };
    this.#file = file;
    const multicast = async (message: Uint8Array) => this.#group?.multicast(message);
    this.#transport = new PeerTransport(nodeId, settings.tcpPort, multicast, (text) => this.#warn(text));
    this.replica = new Replica(this.state, this.#process, this.#host(), {
      mode: learner ? null : file === null ? "memory" : "disk",
      nodes: nodes ?? [],
      returnMs: reconnectMs + JOIN_MS,
      limitBytes: maxStoreBytes,
      keptBytes: Math.min(32 * MIB, maxStoreBytes / 8),
    });
    file?.load(this.replica.persistence!);
    // A member acknowledges nothing while it writes a snapshot, so the members should not do that at the same time.
    const slackBytes = randomInt(8 * MIB, 12 * MIB + Math.floor(maxStoreBytes / 32));
    const writerHost = {
      slackBytes,
      written: () => this.flushSoon(),
      failed: (error: CsError) => this.stop(error),
    };
    this.#writer = file && new LogWriter(file, this.replica.persistence!, writerHost);
  }

  /**
   * Reads the store's directory, if it has one. Call `setNodeList` and `join` next.
   * @param node `name` identifies it in its directory
   * @throws CsError CS_ERR_BUSY when the directory is in use, CS_ERR_INVALID_PARAM when it is not this member's,
   *   CS_ERR_FAILED_OPERATION when it is damaged or cannot be used
   */
  static async open(
    settings: StoreSettings,
    node: { readonly nodeId: number; readonly name: string; readonly reconnectMs: number },
    warn: (text: string) => void,
  ): Promise<Store> {
    const { store, storage } = settings;
    const scheduler = { nowMs: () => performance.now(), yield: () => nextTurn() };
    let file: LogFile | null = null;
    try {
      if (storage !== false)
        file = new LogFile(await openDirectory(storage), `the store "${store}" of ${node.name}`, scheduler);
      return new Store(settings, node.nodeId, file, node.reconnectMs, warn);
    } catch (error) {
      await file?.close();
      throw storageError(`${storage}`, error);
    }
  }

  /** Aborts with a CsError when this member has stopped for good. */
  get stopped(): AbortSignal {
    return this.#stopped.signal;
  }

  get readOnlyReason(): ReadOnlyReason | null {
    const reason = this.replica.readOnlyReason;
    return reason && describe(reason, this.#names);
  }

  /** Whether this member's disk has no room for the store to grow, or too few of the others have. */
  get isDiskFull(): boolean {
    return this.#writer?.isFull === true || this.replica.lacksRoom;
  }

  setNodeList({ addresses, voters, mayCreate, names }: NodeList): void {
    this.#names = names;
    this.#transport.addresses = addresses;
    if (this.settings.nodes === null && voters.length > 0) this.replica.setNodes(voters, mayCreate);
  }

  /** Joins the store's group. If that fails, or the engine is lost for good, the store stops. */
  async join(cluster: Cluster): Promise<void> {
    const { replica, stopped } = this;
    const timer = setInterval(() => this.#tick(), TICK_MS);
    whenAborted(stopped, () => clearInterval(timer));
    this.#transport.ringAddress = (nodeId) => ringAddress(cluster, nodeId);
    const flushAfter =
      <Event>(work: (event: Event) => void) =>
      (event: Event) => {
        work(event);
        this.flushSoon();
      };
    const name = `store:${this.settings.store}`;
    try {
      this.#group = await cluster.cpg.join(name, {
        pid: this.#process.pid,
        signal: stopped,
        receiver: {
          message: (nodeId, pid, data) => this.#receive(nodeId, pid, data.subarray()),
          membership: flushAfter(({ members }) => replica.membership(members)),
          configuration: flushAfter(({ ringId, members }) =>
            replica.configuration(`${ringId.representative}.${ringId.sequence}`, members),
          ),
          disconnected: flushAfter(() => replica.disconnected()),
        },
      });
    } catch (error) {
      return this.stop(error as CsError);
    }
    for (const message of this.#early.splice(0)) this.#send(message);
    const advice = "The connection to this node's engine was lost.";
    void this.#group.closed.then((cause) =>
      this.stop(new CsError("CS_ERR_LIBRARY", name, { advice, cause })),
    );
  }

  /** @param command a `CommandHead` in JSON, and its values */
  propose(command: readonly string[], isWrite: boolean, settle: (outcome: Outcome) => void): Proposal {
    const proposal = { command: joinFields(command), isWrite, settle };
    this.replica.propose(proposal);
    this.flushSoon();
    return proposal;
  }

  /** Flushes after all pending promise callbacks, so that the commands which they propose share one message. */
  flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    void Promise.resolve().then(() => process.nextTick(this.#flush));
  }

  /** Stops without handing over a vote; see `Replica.leave`. */
  stop(error: CsError): void {
    if (this.stopped.aborted) return;
    this.#stopped.abort(error);
    this.#transport.close();
    const release = async () => {
      // An engine that hangs would never answer. It sees this member go once it runs again.
      await Promise.race([this.#group?.close(), delay(SHUTDOWN_MS, undefined, { ref: false })]);
      await this.#writer?.end();
      await this.#file?.close();
    };
    this.#release(release());
  }

  #host(): ReplicaHost {
    return {
      send: (message) => this.#send(message),
      stream: (messages, transfer) =>
        void this.#transport.send(transfer, messages).then(() => this.flushSoon()),
      offered: ({ nodeId, pid }, offer) =>
        this.#transport.receive(nodeId, offer, (bytes) => this.#receive(nodeId, pid, bytes)),
      notify: (event) => queueMicrotask(() => this.#notify(event)),
      failed: (error) => queueMicrotask(() => this.stop(error)),
      monotonicMs: () => performance.now(),
      wallClockMs: () => Date.now(),
      random: () => randomInt(2 ** 48 - 1),
    };
  }

  #notify(facts: ReplicaEvent<ReadOnlyCause>): void {
    const event = "reason" in facts ? { ...facts, reason: describe(facts.reason, this.#names) } : facts;
    // These may mean lost writes, so they are reported even if the program does not listen.
    if (event.type === "majorityLost") this.#warn(`has lost its majority: ${event.reason.message}`);
    if (event.type === "recovered")
      this.#warn("continues without its majority, and may be missing acknowledged writes");
    if (event.type === "conflict")
      this.#warn(`lacks writes that a program on node ${this.#names.get(event.nodeId) ?? event.nodeId} has`);
    for (const listener of this.listeners) listener.notify?.(event);
  }

  #receive(nodeId: number, pid: number, message: Uint8Array): void {
    if (!this.stopped.aborted) this.replica.message(nodeId, pid, message);
    this.flushSoon();
  }

  #tick(): void {
    this.replica.tick();
    this.#isTickDue = true;
    this.#expire();
    this.flushSoon();
  }

  /** Reads hide expired entries at once, but only a command removes them. Each removes few, so none takes long. */
  #expire(): void {
    const { readOnlyReason, members, id, timeMs } = this.replica;
    if (readOnlyReason !== null || this.#expiring > 0) return;
    const done = () => {
      if (--this.#expiring === 0) setImmediate(() => this.#expire());
    };
    const heads = this.state.expiryCommands(timeMs - EXPIRY_MS * members.indexOf(id), EXPIRED_KEYS);
    this.#expiring = heads.length;
    for (const head of heads) this.propose([JSON.stringify(head)], false, done);
  }

  readonly #flush = (): void => {
    this.#isFlushDue = false;
    if (this.stopped.aborted) return;
    this.replica.isDiskFull = this.#writer?.isFull ?? false;
    const holdsBack = this.replica.flush();
    this.#writer?.write();
    const isTick = this.#isTickDue;
    this.#isTickDue = false;
    for (const listener of this.listeners) listener.flushed(isTick);
    if (this.replica.hasBacklog) setImmediate(() => this.flushSoon());
    if (!holdsBack || this.#holdsBack) return;
    this.#holdsBack = true;
    setTimeout(() => {
      this.#holdsBack = false;
      if (!this.stopped.aborted) this.replica.flush(true);
      this.flushSoon();
    }, HOLD_BACK_MS);
  };

  /** A multicast fails when the engine is lost, which the replica hears of by itself, or when it is refused. */
  #send(message: Uint8Array): void {
    if (this.#group === null) this.#early.push(message);
    else this.#group.multicast(message).catch(this.#refused);
  }

  readonly #refused = (error: CsError): void => {
    if (error.code === "CS_ERR_TOO_BIG" || error.code === "CS_ERR_INTERRUPT") this.stop(error);
  };

  #warn(text: string): void {
    this.warn(`The store "${this.settings.store}" ${text}`);
  }
}

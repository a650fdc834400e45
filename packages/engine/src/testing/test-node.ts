import { ByteSpan } from "@corosync/codec";
import { Icmap } from "@corosync/icmap";
import type { ConfigurationChange } from "@corosync/virtual-synchrony";
import { isAdministrator } from "../administrator.ts";
import { type ServiceEngine, type ServiceHost, statusOfEngines } from "../engine.ts";
import { messageId, writeRequestHeader } from "../message-header.ts";
import { headerSpanOf, payloadSpanOf } from "../multicast-arguments.ts";
import { QuorumState } from "../quorum-state.ts";
import { memoryStorage } from "../storage/service-storage.ts";
import type { OrderedNode, OrderedRing } from "./total-order.ts";

/** Messages start at an odd offset of their buffer, to catch code that assumes 0 or an alignment. */
const ODD_OFFSET = 3;

/** A message that an engine has multicast, with its header. */
export interface RingMessage {
  /** The id of the engine that handles the message. If it is omitted, the node's first engine handles the message. */
  readonly service?: number;
  /** The index of the message's handler in the engine's `messages`. */
  readonly fn: number;
  readonly bytes: Uint8Array;
}

interface Timer {
  /** The delay that the engine asked for. */
  readonly ms: number;
  readonly atMs: number;
  readonly expired: () => void;
}

/**
 * A simulated node that hosts service engines in a test. The test controls the ring, the clock and the configuration
 * map, and can read the log.
 */
export class TestNode implements OrderedNode<RingMessage> {
  readonly map = new Icmap();
  readonly quorum = new QuorumState();
  /** The engines, in the order in which they were started. */
  readonly engines: ServiceEngine[] = [];
  /** The lines that the engines have logged, each as its level, a space and its text. */
  readonly log: string[] = [];
  /** The texts that the engines have passed to `host.warn`. */
  readonly warnings: string[] = [];
  /** Messages that were multicast and are not delivered yet. */
  readonly sent: RingMessage[] = [];
  /** How many more messages `multicast` accepts before it reports a full send queue. Defaults to no limit. */
  room = Number.POSITIVE_INFINITY;
  synchronizing = false;
  /** The user that the node runs as, who counts as an administrator. Defaults to root. */
  ownerUid = 0;
  ring: OrderedRing<RingMessage> | null = null;
  delivered = 0;
  /** The members of the latest transitional configuration, including this node. */
  transitional: readonly number[] = [];
  nowMs = 0;
  /** The value that `host.random()` returns to the engines. */
  random = 0xdeadbeef;
  timers: Timer[] = [];
  /** The callbacks that engines have registered with `afterToken`. `token` runs them. */
  works: (() => boolean)[] = [];
  /**
   * If true, which is the default, `token` tells the callbacks of `whenSafe` that the delivered messages are safe. Set
   * it to false to keep those callbacks waiting.
   */
  confirmsSafe = true;
  /**
   * The in-memory storage of each service. To simulate a restart with the same disk, assign it to a new `TestNode` with
   * the same node id.
   */
  storage = memoryStorage();
  /** Called with each datagram that an engine sends. By default, the node cannot send datagrams. */
  sendDatagram: ServiceHost["sendDatagram"] = () => false;
  /** The time of day when `nowMs` is 0, in ms since 1970. */
  startedAtMs = 0;
  readonly #safeWaiters: ((isSafe: boolean) => void)[] = [];

  constructor(readonly nodeId = 1) {}

  /** Starts an engine, and any engines that it loads. */
  start<Engine extends ServiceEngine>(engine: Engine): Engine {
    this.engines.push(engine);
    engine.start(this.#host(engine));
    return engine;
  }

  /** Called with each message that an engine multicasts. Appends the message to `sent`. */
  protected queue(message: RingMessage): void {
    this.sent.push(message);
  }

  /** Sets whether a synchronization is running, which engines see as `host.synchronizing`. */
  setSynchronizing(synchronizing: boolean): void {
    this.synchronizing = synchronizing;
  }

  /** Reports a configuration change to the engines. A transitional configuration also sets `synchronizing`. */
  configurationChanged(change: ConfigurationChange): void {
    for (const done of this.#safeWaiters.splice(0)) done(false);
    if (change.kind === "transitional") {
      this.transitional = change.members;
      this.setSynchronizing(true);
    }
    for (const engine of this.engines) engine.configurationChanged?.(change);
  }

  /**
   * Delivers a message to the engine with the id `service`, or to the first engine if the message has no such id. The
   * bytes are passed at an unaligned offset, to expose engines that assume alignment.
   */
  deliver(sender: number, { service, fn, bytes }: RingMessage): void {
    const engine = service === undefined ? this.engines[0] : this.engines.find(({ id }) => id === service);
    const span = new ByteSpan(new Uint8Array(bytes.length + ODD_OFFSET), ODD_OFFSET);
    span.write(0, bytes);
    const handler = engine?.messages[fn];
    if (handler === undefined) throw new Error(`node ${this.nodeId} has no handler for message ${fn}`);
    handler(sender, span);
  }

  /** Delivers `bytes` to the first engine's handler `messages[fn]`, as a message from node `sender`. */
  receive(sender: number, fn: number, bytes: Uint8Array): void {
    this.deliver(sender, { fn, bytes });
  }

  /** Delivers this node's multicasts to itself, as on a single-node ring. */
  flush(): void {
    for (const message of this.sent.splice(0)) this.deliver(this.nodeId, message);
  }

  /** Simulates a token visit: runs the callbacks that engines have registered with `whenSafe` and `afterToken`. */
  token(): void {
    if (this.confirmsSafe) for (const done of this.#safeWaiters.splice(0)) done(true);
    for (const work of this.works.splice(0)) {
      const isDone = work();
      if (!isDone) this.works.push(work);
    }
  }

  /** Returns the time of the node's simulated clock, in nanoseconds. */
  monotonicNs(): bigint {
    return BigInt(this.nowMs) * 1_000_000n;
  }

  /** Sets a timer on the node's clock. Returns a function that cancels it. */
  setTimer(ms: number, expired: () => void): () => void {
    const timer = { ms, atMs: this.nowMs + ms, expired };
    this.timers.push(timer);
    return () => {
      this.timers = this.timers.filter((other) => other !== timer);
    };
  }

  /** Advances the node's clock by `ms` milliseconds, and fires the timers that become due, in order. */
  pass(ms: number): void {
    const end = this.nowMs + ms;
    for (;;) {
      const due = this.timers.filter(({ atMs }) => atMs <= end);
      const next = due.sort((a, b) => a.atMs - b.atMs)[0];
      if (next === undefined) break;
      this.timers.splice(this.timers.indexOf(next), 1);
      this.nowMs = next.atMs;
      next.expired();
    }
    this.nowMs = end;
  }

  /** Fires all timers that are currently set, whether or not they are due, without advancing the clock. */
  expireTimers(): void {
    for (const { expired } of this.timers.splice(0)) expired();
  }

  #host(engine: ServiceEngine): ServiceHost {
    const node = this;
    const log = (level: string, text: string) => void this.log.push(`${level} ${text}`);
    return {
      nodeId: this.nodeId,
      get synchronizing() {
        return node.synchronizing;
      },
      maxMessageBytes: 1024 * 1024,
      multicast: (fn, headerBytes, payloadBytes) => {
        const header = headerSpanOf(headerBytes);
        const payload = payloadSpanOf(payloadBytes);
        if (this.room < 1) return false;
        this.room--;
        const bytes = new Uint8Array(header.length + (payload?.length ?? 0));
        bytes.set(header.subarray());
        if (payload !== undefined) bytes.set(payload.subarray(), header.length);
        writeRequestHeader(bytes, messageId(engine.id, fn));
        this.queue({ service: engine.id, fn, bytes });
        return true;
      },
      sendDatagram: (nodeId, bytes) => this.sendDatagram(nodeId, bytes),
      afterToken: (work) => {
        this.works.push(work);
        return () => {
          this.works = this.works.filter((other) => other !== work);
        };
      },
      whenSafe: (done) => void this.#safeWaiters.push(done),
      storage: this.storage(engine.name),
      timeOfDayMs: () => this.startedAtMs + this.nowMs,
      load: (other) => void this.start(other),
      serviceStatus: () => statusOfEngines(this.engines),
      isAdministrator: (credentials) => isAdministrator(credentials, this.ownerUid),
      map: this.map,
      quorum: this.quorum,
      nowMs: () => this.nowMs,
      setTimer: (ms, expired) => this.setTimer(ms, expired),
      random: () => this.random,
      log,
      warn: (text) => void this.warnings.push(text),
      logRarely: (level, _subject, text) => log(level, text),
    };
  }
}

import { ByteSpan } from "@corosync/codec";
import { Icmap } from "@corosync/icmap";
import type { ConfigurationChange } from "@corosync/virtual-synchrony";
import type { ServiceEngine, ServiceHost } from "../engine.ts";
import { messageId, writeRequestHeader } from "../message-header.ts";
import { QuorumState } from "../quorum-state.ts";
import { memoryStorage } from "../service-storage.ts";
import type { OrderedNode, OrderedRing } from "./total-order.ts";

/** Messages start at an odd offset of their buffer, to catch code that assumes 0 or an alignment. */
const ODD_OFFSET = 3;

/** A message that an engine has multicast, with its header. */
export interface RingMessage {
  /** Id of the engine. */
  readonly service?: number;
  /** Which of the engine's `messages` handles it. */
  readonly fn: number;
  readonly bytes: Uint8Array;
}

interface Timer {
  /** The delay that the engine asked for. */
  readonly ms: number;
  readonly atMs: number;
  readonly expired: () => void;
}

/** A host for engines in which the test controls the ring, clock, configuration map and log. */
export class TestNode implements OrderedNode<RingMessage> {
  readonly map = new Icmap();
  readonly quorum = new QuorumState();
  /** The engines, in the order in which they were started. */
  readonly engines: ServiceEngine[] = [];
  /** The level and the text of each line. */
  readonly log: string[] = [];
  /** Messages that were multicast and are not delivered yet. */
  readonly sent: RingMessage[] = [];
  /** How many more messages the ring accepts. */
  room = Number.POSITIVE_INFINITY;
  synchronizing = false;
  ring: OrderedRing<RingMessage> | null = null;
  delivered = 0;
  /** The members of the latest transitional configuration, including this node. */
  transitional: readonly number[] = [];
  nowMs = 0;
  /** What `host.random` returns. */
  random = 0xdeadbeef;
  timers: Timer[] = [];
  /** Work that engines do after a token. */
  works: (() => boolean)[] = [];
  /** Whether a token shows that all members have the delivered messages. */
  confirmsSafe = true;
  /** The storage of each service. Give it to the next node with this id to restart with the same disk. */
  storage = memoryStorage();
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

  /** Takes a message that an engine multicasts. */
  protected queue(message: RingMessage): void {
    this.sent.push(message);
  }

  /** A synchronization begins or ends. */
  setSynchronizing(synchronizing: boolean): void {
    this.synchronizing = synchronizing;
  }

  /** Notifies the engines of a new ring, with which a synchronization begins. */
  configurationChanged(change: ConfigurationChange): void {
    for (const done of this.#safeWaiters.splice(0)) done(false);
    if (change.kind === "transitional") {
      this.transitional = change.members;
      this.setSynchronizing(true);
    }
    for (const engine of this.engines) engine.configurationChanged?.(change);
  }

  /** Delivers a message in unaligned memory to the engine that it names, or else to the first engine. */
  deliver(sender: number, { service, fn, bytes }: RingMessage): void {
    const engine = service === undefined ? this.engines[0] : this.engines.find(({ id }) => id === service);
    const span = new ByteSpan(new Uint8Array(bytes.length + ODD_OFFSET), ODD_OFFSET);
    span.write(0, bytes);
    const handler = engine?.messages[fn];
    if (handler === undefined) throw new Error(`node ${this.nodeId} has no handler for message ${fn}`);
    handler(sender, span);
  }

  /** Hands bytes to the first engine, as a message from another node. */
  receive(sender: number, fn: number, bytes: Uint8Array): void {
    this.deliver(sender, { fn, bytes });
  }

  /** Delivers this node's multicasts to itself, as on a single-node ring. */
  flush(): void {
    for (const message of this.sent.splice(0)) this.deliver(this.nodeId, message);
  }

  /** Runs the work that waits for this node to send a token. */
  token(): void {
    if (this.confirmsSafe) for (const done of this.#safeWaiters.splice(0)) done(true);
    for (const work of this.works.splice(0)) {
      const isDone = work();
      if (!isDone) this.works.push(work);
    }
  }

  /** The node's clock, in nanoseconds. */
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

  /** Lets time pass; timers expire in their order. */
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

  /** Fires all timers that are currently set. */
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
      multicast: (fn, header, payload) => {
        if (this.room < 1) return false;
        this.room--;
        const bytes = new Uint8Array(header.length + (payload?.length ?? 0));
        bytes.set(header.subarray());
        if (payload !== undefined) bytes.set(payload.subarray(), header.length);
        writeRequestHeader(bytes, messageId(engine.id, fn));
        this.queue({ service: engine.id, fn, bytes });
        return true;
      },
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
      map: this.map,
      quorum: this.quorum,
      nowMs: () => this.nowMs,
      setTimer: (ms, expired) => this.setTimer(ms, expired),
      random: () => this.random,
      log,
      logRarely: (level, _subject, text) => log(level, text),
    };
  }
}

import { requestHeader, type ServiceEngine } from "@corosync/engine";
import { createExecutive, type Executive } from "@corosync/executive";
import { Icmap } from "@corosync/icmap";
import type { ServerConnection } from "@corosync/ipc";
import { ServiceEndpoint } from "../internals.ts";
import { check } from "../target.ts";
import { ServiceClient, type ServiceHandler } from "./service-client.ts";
import { SERVICE_PROTOCOLS } from "./service-protocol.ts";
import { ServiceRing } from "./service-ring.ts";

const TIMERS_MAX = 24;
/** The longest delay that Node's timers take; with a longer one they expire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** The limit on keys: those of an idle node, plus a few for each member and request. */
const KEYS_MAX = 500;
const TOKENS_MAX = 100;

interface Timer {
  readonly atMs: number;
  readonly expired: () => void;
}

/** A map that counts its trackers. */
class WatchedMap extends Icmap {
  trackers = 0;

  override track(...tracked: Parameters<Icmap["track"]>): () => void {
    const end = super.track(...tracked);
    this.trackers++;
    return () => {
      this.trackers--;
      end();
    };
  }
}

/** A node's services without a network. The fuzz target controls the clients, the ring and the clock. */
export class ServiceNode {
  readonly map = new WatchedMap();
  readonly ring = new ServiceRing();
  readonly engines: ServiceEngine[] = [];
  /** Functions that count the state that services keep for clients. */
  readonly clientStateCounts: (() => number)[] = [() => this.map.trackers - this.#initialTrackers];
  nowMs = 1000;
  readonly #executive: Executive;
  readonly #handlers = new Map<ServiceEngine, ServiceHandler & { close(): void }>();
  #timers: Timer[] = [];
  #clients: ServiceClient[] = [];
  #lastClient = 0;
  readonly #initialTrackers: number;

  /**
   * @param services returns the engines to start; engines that these load in turn must be passed to `load`
   * @throws ServiceLoadError when one of them does not start with these keys
   */
  constructor(keys: (map: Icmap) => void, services: (node: ServiceNode) => readonly ServiceEngine[]) {
    keys(this.map);
    this.ring.sent = (message) => {
      const { id } = requestHeader.decode(message);
      SERVICE_PROTOCOLS.get(id >>> 16)?.messages[id & 0xffff]?.(message);
    };
    this.#executive = createExecutive({
      totem: this.ring,
      services: services(this).map((engine) => this.load(engine)),
      map: this.map,
      log: (_subsystem, _level, text) => check(!/undefined|NaN/.test(text), `logs "${text}"`),
      random: () => 0,
      nowMs: () => this.nowMs,
      setTimer: (ms, expired) => this.#setTimer(ms, expired),
    });
    this.settle();
    this.#initialTrackers = this.map.trackers;
  }

  load<Engine extends ServiceEngine>(engine: Engine): Engine {
    this.engines.push(engine);
    return engine;
  }

  /** A new client of a service. */
  connect(service: ServiceEngine): ServiceClient {
    const client = new ServiceClient(
      ++this.#lastClient,
      this.#handlerOf(service),
      SERVICE_PROTOCOLS.get(service.id)!,
    );
    this.#clients.push(client);
    return client;
  }

  /** Does one step. After it clients read, and requests that wait are offered again. */
  act(step: () => void): void {
    step();
    for (const client of this.#clients) client.offer();
    for (const client of this.#clients) client.read();
    this.#clients = this.#clients.filter(({ open }) => open);
    check(this.map.size <= KEYS_MAX, `more than ${KEYS_MAX} keys`);
  }

  /** Schedules work of the fake machine after a delay. */
  later(ms: number, work: () => void): void {
    this.#setTimer(ms, work);
  }

  run(ms: number): void {
    const end = this.nowMs + ms;
    for (let next = this.#nextTimer(end); next !== null; next = this.#nextTimer(end)) this.#expire(next);
    this.nowMs = end;
  }

  /** Checks that the node, undisturbed in a ring with two others, synchronizes and answers every request. */
  settle(): void {
    this.act(() => this.ring.form([2, 3]));
    for (let tokens = 0; this.#executive.synchronizing; tokens++) {
      check(tokens < TOKENS_MAX, `does not synchronize in ${TOKENS_MAX} tokens`);
      this.#pass();
    }
    for (let left = Number.POSITIVE_INFINITY; left > 0;) {
      for (let i = 0; i < 4; i++) this.#pass();
      // A load test fills the queue as long as it lasts, and nothing is read from clients meanwhile.
      if (this.ring.queueLevel === "critical") return;
      const unanswered = this.#clients.flatMap((client) => client.unanswered);
      const ids = unanswered.map((request) => requestHeader.decode(request).id);
      check(ids.length < left, `does not answer request ${ids[0]}`);
      left = ids.length;
    }
  }

  /** Closes the clients, checks that no state of theirs is left, and stops the services. */
  end(): void {
    for (const client of this.#clients) client.close();
    for (const count of this.clientStateCounts)
      check(count() === 0, `leaks ${count()} objects of closed clients`);
    for (const handler of this.#handlers.values()) handler.close();
    for (const engine of [...this.engines].sort((a, b) => b.unloadPriority - a.unloadPriority))
      engine.stop?.();
  }

  /** Rotates the token once and expires every timer, whatever its delay. */
  #pass(): void {
    this.act(() => this.ring.rotate());
    this.act(() => {
      for (const timer of [...this.#timers]) if (this.#timers.includes(timer)) this.#expire(timer);
    });
  }

  #setTimer(ms: number, expired: () => void): () => void {
    check(ms >= 0 && ms <= TIMER_MS_MAX, `a timer of ${ms} ms`);
    const timer = { atMs: this.nowMs + ms, expired };
    this.#timers.push(timer);
    check(this.#timers.length <= TIMERS_MAX, `more than ${TIMERS_MAX} timers`);
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer);
    };
  }

  #nextTimer(untilMs: number): Timer | null {
    let next: Timer | null = null;
    for (const timer of this.#timers)
      if (timer.atMs <= untilMs && (next === null || timer.atMs < next.atMs)) next = timer;
    return next;
  }

  #expire(timer: Timer): void {
    this.#timers = this.#timers.filter((other) => other !== timer);
    this.nowMs = Math.max(this.nowMs, timer.atMs);
    timer.expired();
  }

  /** The executive's layer between the transports and a service, including flow control (spec ipc 8.3). */
  #handlerOf(service: ServiceEngine): ServiceHandler {
    const known = this.#handlers.get(service);
    if (known !== undefined) return known;
    const { ring } = this;
    const endpoint = new ServiceEndpoint(service.ipcName ?? service.name, service, {
      isRingBusy: () => this.#executive.synchronizing || ring.queueLevel === "critical",
      accept: () => 0,
      requestWaits: () => undefined,
      clients: null,
    });
    const handler = {
      connectionOpened: (client: ServerConnection) => endpoint.connectionOpened(client),
      request: endpoint.request.bind(endpoint),
      connectionClosed: (client: ServerConnection) => endpoint.connectionClosed(client),
      close: () => void endpoint.close(),
    };
    this.#handlers.set(service, handler);
    return handler;
  }
}

import { ByteSpan, CodecError, i32, struct, u32 } from "@corosync/codec";
import {
  type MessageHandler,
  messageHandler,
  Outbox,
  type ServiceEngine,
  type ServiceHost,
} from "@corosync/engine";
import { COUNT_KEY, SIZE_KEY, START_KEY, START_WORDS } from "./start-load.ts";

/** The id of the service (spec services-cpg-sam 9). */
const PLOAD_SERVICE_ID = 4;
/** Messages on the ring. */
const MESSAGE = { start: 0, mcast: 1 } as const;
/** Shortest message of a load: its header. */
const MCAST_MIN_BYTES = 16;
/** Longest message of a load, in bytes. */
const MCAST_MAX_BYTES = 1024 * 1024;

/** Instructs every node to send `count` messages of length `bytes`. C leaves the size in the header undefined. */
export const startMessage = struct("pload start", 24, {
  id: [0, i32],
  size: [8, i32],
  count: [16, u32],
  bytes: [20, u32],
});

const DEFAULT_COUNT = 1_500_000;
const DEFAULT_BYTES = 300;

/** The operations that the load test service needs from the daemon. */
export interface PloadEnvironment {
  /**
   * Exits the daemon with status 99. Called when a load test ends, if the key `pload.start` in this node's
   * configuration map is set to the value that starts a test.
   */
  endHard(): void;
}

/** A load that is under way. */
interface Load {
  readonly count: number;
  readonly bytes: number;
  readonly message: ByteSpan;
  readonly payload: ByteSpan;
  sent: number;
  delivered: number;
  firstMs: number;
}

/**
 * Creates the engine of Corosync's load test service (pload). After a start message, every node multicasts as fast as
 * the ring allows, and counts the delivered messages (spec services-cpg-sam 9).
 *
 * @example
 * ```ts
 * import { createPloadEngine } from "@corosync/pload";
 *
 * // Pass the engine to an executive in its option `services`.
 * const engine = createPloadEngine({ endHard: () => process.exit(99) });
 * ```
 */
export function createPloadEngine(environment: PloadEnvironment): ServiceEngine {
  return new PloadEngine(environment);
}

class PloadEngine implements ServiceEngine {
  readonly id = PLOAD_SERVICE_ID;
  readonly name = "corosync_pload";
  readonly description = "load test (pload)";
  readonly subsystem = "PLOAD";
  readonly ipcName = null;
  readonly unloadPriority = 1;
  readonly requests = [];
  readonly sync = null;
  readonly messages: readonly MessageHandler[] = [
    messageHandler(this, (nodeId, message) => this.#started(nodeId, message)),
    () => this.#mcastDelivered(),
  ];
  host!: ServiceHost;
  #outbox!: Outbox;
  #load: Load | null = null;
  /** Whether this node's start message is waiting to be delivered. */
  #asked = false;
  #cancelSending: () => void = () => undefined;

  constructor(readonly environment: PloadEnvironment) {}

  start(host: ServiceHost): void {
    this.host = host;
    this.#outbox = new Outbox(host);
    const all = { add: true, modify: true, delete: true, prefix: true };
    host.map.track("pload.", all, (change) => {
      // A deleted key is still in the map while its trackers run.
      if (!(change.event === "delete" && change.key === START_KEY)) this.#readMap();
    });
  }

  stop(): void {
    this.#cancelSending();
  }

  synchronized(): void {
    this.#outbox.flush();
  }

  get #wanted(): boolean {
    return this.host.map.string(START_KEY) === START_WORDS;
  }

  #readMap(): void {
    const { map, maxMessageBytes } = this.host;
    const limit = Math.min(MCAST_MAX_BYTES, maxMessageBytes);
    const count = map.number(COUNT_KEY, "u32") ?? DEFAULT_COUNT;
    let bytes = map.number(SIZE_KEY, "u32") ?? DEFAULT_BYTES;
    if (bytes > limit) {
      bytes = limit;
      this.host.log("warning", `Reducing the message size of the load test to the limit of ${limit} bytes`);
    }
    if (this.#load !== null || this.#asked || !this.#wanted) return;
    this.#asked = true;
    this.host.log("warning", "Starting pload!");
    this.#outbox.post(MESSAGE.start, () => startMessage.encode({ id: 0, size: 0, count, bytes }));
  }

  /** @throws CodecError if the message size exceeds the limit */
  #started(nodeId: number, message: Uint8Array): void {
    if (nodeId === this.host.nodeId) this.#asked = false;
    const { count, bytes } = startMessage.decode(message);
    const limit = Math.min(MCAST_MAX_BYTES, this.host.maxMessageBytes);
    if (bytes > limit) throw new CodecError("pload start", "size", `${bytes} bytes, the limit is ${limit}`);
    if (this.#load !== null || count === 0) return;
    this.host.log("info", `Node ${nodeId} is starting a load test with ${count} messages of ${bytes} bytes`);
    this.#load = {
      count,
      bytes,
      message: new ByteSpan(new Uint8Array(MCAST_MIN_BYTES)),
      // The payload is all zeros, whereas C sends uninitialized memory.
      payload: new ByteSpan(new Uint8Array(Math.max(0, bytes - MCAST_MIN_BYTES))),
      sent: 0,
      delivered: 0,
      firstMs: 0,
    };
    this.#cancelSending = this.host.afterToken(() => this.#send());
  }

  /** @returns whether there is nothing more to send */
  #send(): boolean {
    const load = this.#load;
    if (load === null) return true;
    if (this.host.synchronizing) return false;
    while (load.sent < load.count) {
      if (!this.host.multicast(MESSAGE.mcast, load.message, load.payload)) return false;
      load.sent++;
    }
    return true;
  }

  #mcastDelivered(): void {
    const load = this.#load;
    if (load === null) return;
    if (load.delivered === 0) load.firstMs = this.host.nowMs();
    load.delivered++;
    if (load.delivered < load.count) return;
    this.#cancelSending();
    this.#load = null;
    // A clock with millisecond resolution may not have advanced, so avoid dividing by zero.
    const elapsedMs = Math.max(this.host.nowMs() - load.firstMs, 0.001);
    this.host.log("notice", loadReport(load.delivered, load.bytes, elapsedMs));
    if (!this.#wanted) return;
    this.host.log("warning", "The load test is over, so the daemon is exiting");
    this.environment.endHard();
  }
}

/** Formats the line that C logs at the end of a load, with the same spacing (spec services-cpg-sam 9). */
function loadReport(messages: number, bytes: number, elapsedMs: number): string {
  const seconds = elapsedMs / 1000;
  const rate = messages / seconds;
  const fixed = (value: number, width: number) => value.toFixed(3).padStart(width);
  const megabytes = (rate * bytes) / (1024 * 1024);
  return `${String(messages).padStart(5)} Writes ${bytes} bytes per write ${fixed(seconds, 7)} seconds runtime, ${fixed(rate, 9)} TP/S, ${fixed(megabytes, 9)} MB/S.`;
}

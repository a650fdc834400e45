import type { ByteSpan } from "@corosync/codec";
import { unreadableStamp, writeStamp } from "@corosync/codec/internal";
import { messageId, requestHeader, type ServiceEngine } from "@corosync/engine";
import { functionOf, headerSpanOf, payloadSpanOf, STAMP_AT, serviceOf } from "@corosync/engine/internal";
import type { Icmap } from "@corosync/icmap";
import type { ProcessGroups, TotemGroup } from "@corosync/virtual-synchrony";
import { ServiceKeys } from "./map-keys.ts";
import type { RareLog } from "./rare-log.ts";
import { FIRST_ADDED_SERVICE_ID, MAX_SERVICES } from "./service-ids.ts";

/** The most ids of absent services to remember. Only a peer that invents ids can exceed it. */
const MAX_ABSENT = 64;

/** Routes the services' messages to and from the ring's group `a` (spec services-cpg-sam 1.4, 1.5). */
export class MessageRouter {
  /** The loaded services, by id. */
  readonly #engines: (ServiceEngine | null)[] = new Array<ServiceEngine | null>(MAX_SERVICES).fill(null);
  /** Counters of all services that were ever loaded. */
  readonly #keys: (ServiceKeys | null)[] = new Array<ServiceKeys | null>(MAX_SERVICES).fill(null);
  /** The services that only other nodes have and that were already logged. */
  readonly #absent = new Set<number>();
  readonly #group: TotemGroup;
  /** The number of messages that this node has multicast, and how many of them have been delivered here. */
  /** The engines, including the removed ones. Such an engine may still send what it had queued, and needs its stamp. */
  readonly #senders: ServiceEngine[] = [];
  #sent = 0;
  #returned = 0;
  /** Set while somebody waits for the two counts to be equal. */
  #whenReturned: PromiseWithResolvers<void> | null = null;

  constructor(
    readonly totem: ProcessGroups,
    readonly rareLog: RareLog,
    readonly map: Icmap,
    group: TotemGroup,
  ) {
    this.#group = group;
  }

  /**
   * Adds a service.
   * @param start starts the engine, which may multicast at once, and declares its messages only then
   * @throws if the id is invalid or taken; the error of `start`
   */
  add(engine: ServiceEngine, start: () => void): void {
    if (!Number.isInteger(engine.id) || engine.id < 0 || engine.id >= MAX_SERVICES)
      throw new RangeError(
        `service ${engine.name} must have an id between 0 and ${MAX_SERVICES - 1}, but has ${engine.id}`,
      );
    const other = this.#engines[engine.id];
    if (other) throw new Error(`services ${other.name} and ${engine.name} both have id ${engine.id}`);
    this.#engines[engine.id] = engine;
    this.#senders[engine.id] = engine;
    start();
    this.#keys[engine.id] = new ServiceKeys(this.map, engine);
  }

  /** From now on messages for the service are dropped. */
  remove(engine: ServiceEngine): void {
    this.#engines[engine.id] = null;
  }

  /** Multicasts for an engine; id and size are written into its header. */
  multicast(
    service: number,
    fn: number,
    headerBytes: Uint8Array | ByteSpan,
    payloadBytes: Uint8Array | ByteSpan | undefined,
  ): boolean {
    const header = headerSpanOf(headerBytes);
    const payload = payloadSpanOf(payloadBytes);
    const size = header.length + (payload === undefined ? 0 : payload.length);
    if (size > this.totem.maxMessageBytes)
      throw new RangeError(
        `a message of ${size} bytes exceeds the limit of ${this.totem.maxMessageBytes} bytes`,
      );
    header.setI32(requestHeader.at.id, messageId(service, fn));
    header.setI32(requestHeader.at.size, size);
    const formats = this.#senders[service]?.formats;
    if (formats !== undefined) writeStamp(header.bytes, header.offset + STAMP_AT, formats);
    const isQueued = this.#group.multicast(header, payload);
    if (!isQueued) return false;
    this.#sent++;
    this.#keys[service]?.sent[fn]?.increment();
    return true;
  }

  /** Delivers a message to its service, or ignores it if this node does not have the service. */
  deliver(nodeId: number, message: ByteSpan): void {
    if (nodeId === this.totem.nodeId) this.#countReturned();
    if (message.length < requestHeader.size) {
      const text = `A message of ${message.length} bytes from node ${nodeId} has no header`;
      this.rareLog.write("SERV", "warning", `short ${nodeId}`, text);
      return;
    }
    const id = message.i32(requestHeader.at.id);
    const service = serviceOf(id);
    const fn = functionOf(id);
    const engine = this.#engines[service];
    if (engine === null || engine === undefined) {
      this.#logAbsent(nodeId, service);
      return;
    }
    const unreadable =
      engine.formats && unreadableStamp(message.bytes, message.offset + STAMP_AT, engine.formats);
    if (unreadable) {
      const text = `A message from node ${nodeId} for the service ${engine.name} ${unreadable}.`;
      this.rareLog.write(engine.subsystem, "error", `format ${nodeId}`, text);
      engine.messageUnreadable?.(nodeId, text);
      return;
    }
    const handler = engine.messages[fn];
    if (handler === undefined) {
      const text = `Ignoring message type ${fn} of service ${service}, which has only ${engine.messages.length} message types`;
      this.rareLog.write("SERV", "warning", `unknown ${nodeId}`, text);
      return;
    }
    this.#keys[service]?.received[fn]?.increment();
    handler(nodeId, message);
  }

  /** Logs once that this node lacks a service. That is normal when nodes run different services; C logs nothing. */
  #logAbsent(nodeId: number, service: number): void {
    const wasHere = (this.#keys[service] ?? null) !== null;
    // Which of C's services a node has depends on its configuration.
    if (service < FIRST_ADDED_SERVICE_ID || wasHere || this.#absent.has(service)) return;
    if (this.#absent.size >= MAX_ABSENT) return;
    this.#absent.add(service);
    const level = service < MAX_SERVICES ? "debug" : "warning";
    const text = `ignoring messages for service ${service}, which this node does not have; node ${nodeId} sent one`;
    this.rareLog.log("SERV", level, text);
  }

  /** Resolves when everything multicast so far has come back, so that all members have it or will. */
  returned(): Promise<void> {
    if (this.#returned >= this.#sent) return Promise.resolve();
    this.#whenReturned ??= Promise.withResolvers<void>();
    return this.#whenReturned.promise;
  }

  #countReturned(): void {
    this.#returned++;
    if (this.#whenReturned !== null && this.#returned >= this.#sent) {
      this.#whenReturned.resolve();
      this.#whenReturned = null;
    }
  }
}

import { ByteSpan, CodecError } from "@corosync/codec";
import type { SyncCallbacks } from "@corosync/service";
import { invariantViolated } from "@corosync/support";
import type { RingId } from "@corosync/virtual-synchrony";
import { decodeSyncMessage, encodeBarrier, encodeServiceBuild } from "./sync-messages.ts";

/** The maximum number of distinct services across all nodes. */
const MAX_SERVICES = 64;

/**
 * The id of the empty round that ends a synchronization. A node holds its services' messages back in the last round
 * (see `serviceQueue`), so a service that had that round could neither get an answer nor correct its state.
 */
export const LAST_ROUND_ID = MAX_SERVICES - 1;
export const EMPTY_ROUND: SyncCallbacks = { init() {}, process: () => true, activate() {}, abort() {} };

export interface SyncEnvironment {
  /** Multicasts to the group `sync`. Returns false if the queue is full. */
  multicast(message: ByteSpan): boolean;
  /** Runs `work` after each token this node sends, until it returns true. */
  afterToken(work: () => boolean): void;
  /** Every service of every member has synchronized. */
  completed(): void;
  /** Reports a malformed message from that node. */
  malformed(nodeId: number, reason: string): void;
}

type Phase = "idle" | "build" | "process" | "barrier";

/**
 * Leads the services of all members through their synchronization, one after the other, with a barrier
 * after each (spec services-cpg-sam 2). Everything but the moment at which this node multicasts its
 * state follows from the total order. Services that only other nodes have get their barriers too.
 * docs/protocol/services-cpg-sam.md describes it.
 */
export class SyncEngine {
  #phase: Phase = "idle";
  #ringId: RingId | null = null;
  #members: readonly number[] = [];
  /** Members whose message of the present phase has been delivered. */
  readonly #heard = new Set<number>();
  #services: number[] = [];
  #round = 0;
  /** For each service, the nodes that were in every transitional configuration since its last activation. */
  readonly #transitional = new Map<number, readonly number[]>();
  /** The generation of the work that runs after tokens. Incrementing it cancels earlier work. */
  #workGeneration = 0;
  #serviceQueue: "current" | "normal" = "current";

  /** @param local the synchronizing services of this node by id, and its last round */
  constructor(
    readonly environment: SyncEnvironment,
    readonly local: ReadonlyMap<number, SyncCallbacks>,
  ) {}

  /**
   * The send queue for the services' messages. Once this node has queued its last barrier of a
   * synchronization, anything further could be ordered after the synchronization's end. Receivers would take it for a
   * packet of the normal queue, and lose it together with that queue's backlog (spec totem 10.5).
   */
  get serviceQueue(): "current" | "normal" {
    return this.#serviceQueue;
  }

  /** What a running synchronization waits for. `service` is null while the members list their services. */
  get awaited(): { readonly service: number | null; readonly nodeIds: readonly number[] } {
    return {
      service: this.#phase === "build" ? null : this.#services[this.#round]!,
      nodeIds: this.#members.filter((id) => !this.#heard.has(id)),
    };
  }

  /** Records the members that move to the new ring together with this node. Call `abort` first. */
  transitionalConfiguration(members: readonly number[]): void {
    // C overwrites the lists. We intersect them, to exclude a node that was absent in between (spec 2.2).
    for (const service of this.local.keys()) {
      const before = this.#transitional.get(service) ?? [];
      // An empty list means startup or a completed activation. Otherwise it contains at least this node.
      const cameAlong = before.length === 0 ? members : before.filter((id) => members.includes(id));
      this.#transitional.set(service, cameAlong);
    }
  }

  /** Starts the synchronization for a newly installed ring. */
  regularConfiguration(members: readonly number[], ringId: RingId): void {
    this.abort();
    this.#ringId = ringId;
    this.#members = members;
    this.#services = [...this.local.keys()].sort((a, b) => a - b);
    this.#round = 0;
    this.#phase = "build";
    const build = new ByteSpan(encodeServiceBuild(ringId, this.#services));
    this.#work(() => this.environment.multicast(build));
    for (const service of this.#services) {
      const before = this.#transitional.get(service) ?? [];
      const transitional = before.filter((id) => members.includes(id));
      this.#transitional.set(service, transitional);
      const callbacks = this.local.get(service) ?? invariantViolated(`service ${service} has vanished`);
      callbacks.init({ transitional, members, ringId });
    }
  }

  /** Cancels the running synchronization when the configuration changes again. */
  abort(): void {
    this.#workGeneration++;
    if (this.#phase === "process" || this.#phase === "barrier") this.#current?.abort();
    this.#phase = "idle";
    this.#serviceQueue = "current";
    this.#ringId = null;
    this.#heard.clear();
  }

  /** Handles a message of the group `sync`. */
  deliver(nodeId: number, message: ByteSpan): void {
    let decoded: ReturnType<typeof decodeSyncMessage>;
    try {
      decoded = decodeSyncMessage(message);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.environment.malformed(nodeId, error.message);
      return;
    }
    if (decoded === null) this.environment.malformed(nodeId, "unknown synchronization message");
    else if (!sameRing(decoded.ringId, this.#ringId)) return;
    else if (decoded.kind === "barrier") this.#barrierDelivered(nodeId, decoded.ringId);
    else this.#buildDelivered(nodeId, decoded.ringId, decoded.services);
  }

  /** The callbacks of the service whose round it is, if this node has it. */
  get #current(): SyncCallbacks | undefined {
    const id = this.#services[this.#round];
    return id === undefined ? undefined : this.local.get(id);
  }

  #buildDelivered(nodeId: number, ringId: RingId, services: readonly number[]): void {
    if (this.#phase !== "build") return;
    const union = new Set([...this.#services, ...services]);
    if (union.size > MAX_SERVICES) {
      const reason = `sync service build.services: ${union.size} services, limit ${MAX_SERVICES}`;
      this.environment.malformed(nodeId, reason);
      return;
    }
    this.#services = [...union].sort((a, b) => a - b);
    this.#noteHeard(nodeId);
    if (this.#hasHeardAll) this.#enterRound(ringId);
  }

  #barrierDelivered(nodeId: number, ringId: RingId): void {
    if (this.#phase !== "barrier" && this.#phase !== "process") return;
    this.#current?.memberDone?.(nodeId);
    this.#noteHeard(nodeId);
    if (!this.#hasHeardAll) return;
    this.#current?.activate();
    // This service has completed, even if the synchronization is aborted during a later service.
    const service = this.#services[this.#round]!;
    this.#transitional.delete(service);
    this.#round++;
    this.#enterRound(ringId);
  }

  #noteHeard(nodeId: number): void {
    if (this.#members.includes(nodeId)) this.#heard.add(nodeId);
  }

  get #hasHeardAll(): boolean {
    return this.#heard.size === this.#members.length;
  }

  #enterRound(ringId: RingId): void {
    this.#heard.clear();
    if (this.#round >= this.#services.length) {
      const skipped = this.#services.find((service) => this.#transitional.has(service));
      if (skipped !== undefined)
        invariantViolated(`the synchronization ends, but service ${skipped} was not activated`);
      // Cancel this node's work, which is still pending if a peer has sent a barrier in this node's name.
      this.#workGeneration++;
      this.#phase = "idle";
      this.#serviceQueue = "current";
      this.environment.completed();
      return;
    }
    this.#phase = "process";
    this.#work(() => {
      if (this.#phase !== "process" && this.#phase !== "barrier")
        invariantViolated(`round ${this.#round} of the synchronization continues in phase ${this.#phase}`);
      if (this.#phase === "process") {
        const hasSentState = this.#current?.process();
        if (hasSentState === false) return false;
      }
      this.#phase = "barrier";
      if (this.#round === this.#services.length - 1) this.#serviceQueue = "normal";
      return this.environment.multicast(new ByteSpan(encodeBarrier(ringId)));
    });
  }

  /**
   * Runs `work` at once, and again after each token until it returns true or is replaced. C starts only after the next
   * token, which delays its multicasts by one rotation in every round.
   */
  #work(work: () => boolean): void {
    const generation = ++this.#workGeneration;
    if (work()) return;
    this.environment.afterToken(() => {
      const isCancelled = generation !== this.#workGeneration;
      return isCancelled || work();
    });
  }
}

function sameRing(a: RingId, b: RingId | null): boolean {
  return b !== null && a.representative === b.representative && a.sequence === b.sequence;
}

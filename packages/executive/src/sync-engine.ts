import { ByteSpan, CodecError } from "@corosync/codec";
import type { SyncCallbacks } from "@corosync/engine";
import { invariantViolated } from "@corosync/support";
import type { RingId } from "@corosync/virtual-synchrony";
import { MAX_SERVICES } from "./service-ids.ts";
import { decodeSyncMessage, encodeBarrier, encodeServiceBuild, type SyncMessage } from "./sync-messages.ts";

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

/** A step in which the members list their services. */
interface Build {
  readonly phase: "build";
}

/**
 * The step of one service. In phase `process` this node sends the service's state. In phase `barrier` it sends its
 * barrier, and waits for those of the others.
 */
interface Round {
  phase: "process" | "barrier";
  readonly service: number;
}

/** A synchronization in progress. */
interface Run {
  readonly ringId: RingId;
  readonly members: readonly number[];
  /** The ids of the services of all members that have listed theirs, in ascending order. */
  services: readonly number[];
  step: Build | Round;
  /** The members whose last message of the step has been delivered. */
  readonly heard: Set<number>;
}

/**
 * Leads the services of all members through their synchronization, one after the other, with a barrier
 * after each (spec services-cpg-sam 2). Everything but the moment at which this node multicasts its
 * state follows from the total order. Services that only other nodes have get their barriers too.
 */
export class SyncEngine {
  /** Null between synchronizations. */
  #run: Run | null = null;
  /** For each service, the nodes that were in every transitional configuration since its last activation. */
  readonly #transitional = new Map<number, readonly number[]>();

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
    const run = this.#run;
    return run?.step.phase === "barrier" && run.step.service === run.services.at(-1) ? "normal" : "current";
  }

  /**
   * What the synchronization waits for, or null if none runs. `service` is null while the members list their services.
   */
  get awaited(): { readonly service: number | null; readonly nodeIds: readonly number[] } | null {
    if (this.#run === null) return null;
    const { step, members, heard } = this.#run;
    return {
      service: step.phase === "build" ? null : step.service,
      nodeIds: members.filter((id) => !heard.has(id)),
    };
  }

  /** Aborts a running synchronization, and records the members that move to the new ring together with this node. */
  transitionalConfiguration(members: readonly number[]): void {
    this.#abort();
    // C overwrites the lists. We intersect them, to exclude a node that was absent in between (spec
    // services-cpg-sam 2.2).
    for (const service of this.local.keys()) {
      const before = this.#transitional.get(service) ?? [];
      // An empty list means startup or a completed activation. Otherwise it contains at least this node.
      const cameAlong = before.length === 0 ? members : before.filter((id) => members.includes(id));
      this.#transitional.set(service, cameAlong);
    }
  }

  /** Starts the synchronization for a newly installed ring. */
  regularConfiguration(members: readonly number[], ringId: RingId): void {
    this.#abort();
    const local = [...this.local].sort(([a], [b]) => a - b);
    const services = local.map(([service]) => service);
    const step: Build = { phase: "build" };
    this.#run = { ringId, members, services, step, heard: new Set() };
    const build = new ByteSpan(encodeServiceBuild(ringId, services));
    this.#work(step, () => this.environment.multicast(build));
    for (const [service, callbacks] of local) {
      const before = this.#transitional.get(service) ?? [];
      const transitional = before.filter((id) => members.includes(id));
      this.#transitional.set(service, transitional);
      callbacks.init({ transitional, members, ringId });
    }
  }

  /** Handles a message of the group `sync`. */
  deliver(nodeId: number, message: ByteSpan): void {
    const decoded = this.#decode(nodeId, message);
    const run = this.#run;
    if (decoded === null || run === null || !sameRing(decoded.ringId, run.ringId)) return;
    if (decoded.kind === "barrier") this.#barrierDelivered(run, nodeId);
    else this.#buildDelivered(run, nodeId, decoded.services);
  }

  /** Returns null for a message that is malformed or unknown, and reports it. */
  #decode(nodeId: number, message: ByteSpan): SyncMessage | null {
    try {
      const decoded = decodeSyncMessage(message);
      if (decoded === null) this.environment.malformed(nodeId, "unknown synchronization message");
      return decoded;
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.environment.malformed(nodeId, error.message);
      return null;
    }
  }

  #abort(): void {
    const step = this.#run?.step;
    if (step !== undefined && step.phase !== "build") this.local.get(step.service)?.abort();
    this.#run = null;
  }

  #buildDelivered(run: Run, nodeId: number, services: readonly number[]): void {
    if (run.step.phase !== "build") return;
    const union = new Set([...run.services, ...services]);
    if (union.size > MAX_SERVICES) {
      const reason = `sync service build.services: ${union.size} services, limit ${MAX_SERVICES}`;
      this.environment.malformed(nodeId, reason);
      return;
    }
    run.services = [...union].sort((a, b) => a - b);
    noteHeard(run, nodeId);
    if (hasHeardAll(run)) this.#enterRound(run, run.services[0]);
  }

  #barrierDelivered(run: Run, nodeId: number): void {
    if (run.step.phase === "build") return;
    const { service } = run.step;
    const callbacks = this.local.get(service);
    callbacks?.memberDone?.(nodeId);
    noteHeard(run, nodeId);
    if (!hasHeardAll(run)) return;
    callbacks?.activate();
    // This service has completed, even if the synchronization is aborted during a later service.
    this.#transitional.delete(service);
    const next = run.services.find((id) => id > service);
    this.#enterRound(run, next);
  }

  /** Begins the round of a service, or completes the synchronization if no service is left. */
  #enterRound(run: Run, service: number | undefined): void {
    if (service === undefined) {
      this.#complete(run);
      return;
    }
    const round: Round = { phase: "process", service };
    run.step = round;
    run.heard.clear();
    this.#work(round, () => {
      if (round.phase === "process") {
        const hasSentState = this.local.get(service)?.process() ?? true;
        if (!hasSentState) return false;
        round.phase = "barrier";
      }
      return this.environment.multicast(new ByteSpan(encodeBarrier(run.ringId)));
    });
  }

  #complete({ services }: Run): void {
    const skipped = services.find((service) => this.#transitional.has(service));
    if (skipped !== undefined)
      invariantViolated(`the synchronization ends, but service ${skipped} was not activated`);
    this.#run = null;
    this.environment.completed();
  }

  /**
   * Runs `work` at once, and again after each token until it returns true. C starts only after the next token, which
   * delays its multicasts by one rotation in every round.
   *
   * The work is dropped when its step is over. That happens when the synchronization is aborted, or when a peer has sent
   * a message in this node's name.
   */
  #work(step: Build | Round, work: () => boolean): void {
    if (work()) return;
    this.environment.afterToken(() => this.#run?.step !== step || work());
  }
}

function noteHeard({ members, heard }: Run, nodeId: number): void {
  if (members.includes(nodeId)) heard.add(nodeId);
}

function hasHeardAll({ members, heard }: Run): boolean {
  return heard.size === members.length;
}

function sameRing(a: RingId, b: RingId): boolean {
  return a.representative === b.representative && a.sequence === b.sequence;
}

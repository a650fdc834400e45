import type { RingCore } from "./ring/ring-core.ts";
import { type RingObservation, type RingSizes, RingView } from "./ring/ring-observation.ts";

/**
 * A read-only view of the internal state of a `Totem`, for the checks of simulations. The view covers both the ring and
 * the process-group layer.
 */
export interface TotemObservation extends RingObservation {
  /** The sequence number up to which this node believes that every member has all packets. */
  readonly safeSeq: number;
  readonly sizes: TotemSizes;
}

/** The sizes of a node's queues, lists and maps. */
export interface TotemSizes extends RingSizes, GroupSizes {}

/** The sizes of the process-group layer's send queues and reassembly buffers. */
export interface GroupSizes {
  /** The number of bytes in the normal send queue. This queue and the transitional queue each hold at most 4 MiB. */
  readonly normalQueueBytes: number;
  readonly transitionalQueueBytes: number;
  /**
   * The number of senders that have a reassembly buffer for normal messages. This count and `transitionalAssemblies`
   * are each at most 384.
   */
  readonly normalAssemblies: number;
  readonly transitionalAssemblies: number;
  /** The length of the longest partly reassembled message, in bytes. The limit is 1 MiB plus 64 KiB. */
  readonly assemblyBytes: number;
}

/** A live view of both layers. */
export class TotemView extends RingView implements TotemObservation {
  readonly #core: RingCore;
  readonly #groups: { readonly sizes: GroupSizes };

  constructor(core: RingCore, groups: { readonly sizes: GroupSizes }) {
    super(core);
    this.#core = core;
    this.#groups = groups;
  }

  get safeSeq(): number {
    return this.#core.messages.safeSeq;
  }

  override get sizes(): TotemSizes {
    // Spreading both objects is ten times slower, and simulations call this often.
    return Object.assign(super.sizes, this.#groups.sizes);
  }
}

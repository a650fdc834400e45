import { ByteSpan } from "@corosync/codec";
import { invariantViolated } from "@corosync/support";
import type {
  ConfigurationChange,
  GroupReceiver,
  ProcessGroups,
  Proposal,
  QueueLevel,
  TotemGroup,
} from "@corosync/virtual-synchrony";
import { nextQueueLevel } from "@corosync/virtual-synchrony/internal";
import type { UpperLayer } from "../ring/environment.ts";
import type { GroupSizes } from "../totem-observation.ts";
import { NO_NODE } from "../wire/header.ts";
import { PROCESSOR_COUNT_MAX } from "../wire/join.ts";
import { Assembly, type Discard } from "./assembly.ts";
import { groupListLength, groupPrefix, namesGroup, startsWithPrefix } from "./group-header.ts";
import type { MessageFifo } from "./message-fifo.ts";
import { Packer } from "./packer.ts";
import { type RingProgress, SafeWaiters } from "./safe-waiters.ts";
import { LENGTH_BYTES, MESSAGE_BYTES_MAX, TotempgHeader, totempgFault } from "./totempg-packet.ts";

/** The size of each of the two queues, as in C (spec totem 3.3). */
const QUEUE_BYTES = 4 * 1024 * 1024;

/** The interface through which the process-group layer uses the underlying ring. */
export interface RingPort extends RingProgress {
  /**
   * True from the start of a membership change until `acknowledgeTransition` is called, which happens when the services
   * have synchronized.
   */
  readonly waitingTransAck: boolean;
  /** The maximum length of a packet of the process-group layer (totempg), in bytes. */
  readonly netMtuBytes: number;
  acknowledgeTransition(): void;
  /** Calls `work` each time this node has forwarded the token. Returns a function that stops the calls. */
  onTokenSent(work: () => void): () => void;
  /** Reports that a malformed message was dropped. */
  malformed(from: string, reason: string): void;
  /** Reports that data from the node `nodeId` was discarded instead of being reassembled into a message. */
  discarded(nodeId: number, discard: Discard): void;
}

/**
 * Determines when normal traffic resumes after a membership change. The period in between, which begins with the
 * transitional configuration, is called the transition.
 *
 * - `synchronized`: the transition ends when the service layer calls `acknowledgeTransition`, as in C Corosync.
 * - `immediate`: the transition ends with the regular configuration. C Corosync does not have this mode. All packets of
 *   a ring then come from one send queue, and use one set of reassembly buffers. A partly sent message is sent again
 *   from its beginning in the new ring, and the receivers discard the old fragments. Every member of the new ring,
 *   including the members that have just joined, receives that message after the membership change.
 */
export type TransitionPolicy = "synchronized" | "immediate";

/**
 * The counters of the process-group layer, named like the keys `stats.pg.*` (spec totem section 18). This
 * implementation queues a message without reserving space first, so `msg_reserved` counts the queued packets.
 */
export interface GroupCounters {
  /** The number of packets that are needed to send the queued messages. */
  readonly msg_reserved: number;
  /** The number of additional packets that would fit into the send queue. */
  readonly msg_queue_avail: number;
}

/** Header and one length of a totempg packet. */
const PACKET_OVERHEAD_BYTES = TotempgHeader.lengthsAt + LENGTH_BYTES;

interface JoinedGroup {
  readonly prefix: Uint8Array;
  readonly receiver: GroupReceiver;
}

/**
 * The process-group layer (totempg). The layer multiplexes named groups over one ring, and packs or fragments messages
 * of up to 1 MiB into packets. Section 14 of docs/protocol/totem.md describes the packets.
 *
 * There are two send queues. From a transitional configuration until the service layer has synchronized, only the
 * messages that were multicast during that period are sent. Older messages wait in the normal queue (spec totem 10.5).
 */
export class TotemGroups implements ProcessGroups, UpperLayer {
  #ring: RingPort | null = null;
  readonly maxMessageBytes = MESSAGE_BYTES_MAX;
  #level: QueueLevel = "good";
  readonly #levelListeners: ((level: QueueLevel) => void)[] = [];
  readonly #joined: JoinedGroup[] = [];
  readonly safeWaiters = new SafeWaiters(() => this.ring);
  readonly #normal = new Packer();
  readonly #transitional = new Packer();
  /** Each queue of a sender numbers its own fragments, so each has a family of assemblies here, by node id. */
  readonly #normalAssemblies = new Map<number, Assembly>();
  readonly #transitionalAssemblies = new Map<number, Assembly>();
  /**
   * Which family of assemblies is in use. The queues switch at the transitional configuration, but the families only at
   * the regular one, because packets of the old ring are delivered in between (spec totem section 9 step 8).
   */
  #assemblingTransitional = true;
  /** How many more packets this visit may send, and whether it has yet to send its first. */
  #packetsLeft = 0;
  #firstOfVisit = false;
  /** The limit on the length of the last packet that the ring asked for. */
  #packetLimitBytes = 0;
  /** The message that is being delivered, and its sender. They are fields so that a packet needs no closure. */
  readonly #message = new ByteSpan(new Uint8Array(0));
  #sender = NO_NODE;
  readonly #deliverToSender = (): void => this.#deliverMessage(this.#sender);
  readonly #transitions: TransitionPolicy;

  constructor(
    readonly nodeId: number,
    transitions: TransitionPolicy,
  ) {
    this.#transitions = transitions;
  }

  /**
   * The underlying ring. The constructor of `Totem` sets this property after creating the groups, because the ring
   * cannot be constructed without them.
   */
  get ring(): RingPort {
    return (
      this.#ring ?? invariantViolated("the process groups are being used before their ring has been set")
    );
  }

  set ring(ring: RingPort) {
    this.#ring = ring;
  }

  get queueLevel(): QueueLevel {
    return this.#level;
  }

  /** The used and the free space of the active send queue, in packets. */
  get counters(): GroupCounters {
    const { fifo } = this.#queueInUse;
    const perPacketBytes = this.ring.netMtuBytes - PACKET_OVERHEAD_BYTES;
    return {
      msg_reserved: packetsFilledBy(fifo, perPacketBytes),
      msg_queue_avail: Math.floor((QUEUE_BYTES - fifo.byteLength) / perPacketBytes),
    };
  }

  get sizes(): GroupSizes {
    const normal = this.#normal;
    const transitional = this.#transitional;
    const normalAssemblies = this.#normalAssemblies;
    const transitionalAssemblies = this.#transitionalAssemblies;
    return {
      normalQueueBytes: normal.fifo.byteLength,
      transitionalQueueBytes: transitional.fifo.byteLength,
      normalAssemblies: normalAssemblies.size,
      transitionalAssemblies: transitionalAssemblies.size,
      assemblyBytes: Math.max(longestUnfinished(normalAssemblies), longestUnfinished(transitionalAssemblies)),
    };
  }

  join(group: string, receiver: GroupReceiver): TotemGroup {
    const prefix = groupPrefix(group);
    this.#joined.push({ prefix, receiver });
    return {
      multicast: (header, payload, queue) =>
        this.#multicast(queue === "normal" ? this.#normal : this.#queueInUse, prefix, header, payload),
    };
  }

  acknowledgeTransition(): void {
    this.ring.acknowledgeTransition();
    this.#assemblingTransitional = false;
    this.#requeueLeftovers();
    this.#updateLevel();
    if (this.#normal.fifo.count > 0) this.ring.wakeHeldToken();
  }

  /**
   * Moves the messages left over from the synchronization to the front of the normal queue. In C they wait for the next
   * configuration change (spec totem Q10). A partly sent message must stay in its queue, because receivers hold its
   * beginning in the assemblies of the synchronization.
   */
  #requeueLeftovers(): void {
    const leftovers = this.#transitional.fifo.removeFrom(this.#transitional.firstUnsentIndex);
    if (leftovers.length > 0) this.#normal.fifo.insertAt(this.#normal.firstUnsentIndex, leftovers);
  }

  afterToken(work: () => boolean): () => void {
    const cancel = this.ring.onTokenSent(() => {
      const isDone = work();
      if (isDone) cancel();
    });
    this.ring.wakeHeldToken();
    return cancel;
  }

  whenSafe(done: (isSafe: boolean) => void): void {
    this.safeWaiters.add(done);
  }

  onQueueLevel(listener: (level: QueueLevel) => void): void {
    this.#levelListeners.push(listener);
  }

  #multicast({ fifo }: Packer, prefix: Uint8Array, header: ByteSpan, payload: ByteSpan | undefined): boolean {
    const length = header.length + (payload?.length ?? 0);
    if (length > MESSAGE_BYTES_MAX || fifo.byteLength + prefix.length + length > QUEUE_BYTES) return false;
    // A message without a payload must not straddle the end of a synchronization; see `TotemGroup.multicast`.
    const staysWhole = payload === undefined && this.#transitions === "synchronized";
    fifo.push(prefix, header, payload, staysWhole);
    this.#updateLevel();
    this.ring.wakeHeldToken();
    return true;
  }

  #beginSynchronization(joined: readonly number[]): void {
    this.#assemblingTransitional = true;
    // If no node has joined, all members have the fragments sent so far, so a long message need not start over.
    if (joined.length === 0) return;
    this.#normal.abandonFragments();
    this.#transitional.abandonFragments();
  }

  /** Ends the transition at the regular configuration, before any packet of the new ring is packed or delivered. */
  #endTransition(): void {
    this.#normal.beginAgain();
    for (const nodeId of this.#normalAssemblies.keys())
      this.#dropAssembly(this.#normalAssemblies, nodeId, "restarted");
    this.acknowledgeTransition();
  }

  #dropAssembly(family: Map<number, Assembly>, nodeId: number, cause: Discard): void {
    const unfinishedBytes = family.get(nodeId)?.unfinishedBytes ?? 0;
    if (unfinishedBytes > 0) this.ring.discarded(nodeId, cause);
    family.delete(nodeId);
  }

  get #queueInUse(): Packer {
    const isSynchronizing = this.ring.waitingTransAck && this.#transitions === "synchronized";
    return isSynchronizing ? this.#transitional : this.#normal;
  }

  #updateLevel(): void {
    const usedPercent = Math.floor((this.#queueInUse.fifo.byteLength * 100) / QUEUE_BYTES);
    const level = nextQueueLevel(this.#level, usedPercent);
    if (level === this.#level) return;
    this.#level = level;
    for (const listener of this.#levelListeners) listener(level);
  }

  // Calls from the token visit

  /**
   * True if both send queues are empty. Every token visit checks this first as a fast path, because it is usually true.
   */
  get nothingQueued(): boolean {
    return this.#normal.fifo.count + this.#transitional.fifo.count === 0;
  }

  /**
   * The number of messages that are waiting in the normal send queue, or 0 while the services are synchronizing,
   * because no token visit sends from that queue then.
   */
  get queuedMessages(): number {
    return this.ring.waitingTransAck ? 0 : this.#normal.fifo.count;
  }

  backlogPackets(): number {
    if (this.nothingQueued) return 0;
    const { fifo } = this.#queueInUse;
    if (fifo.count === 0) return 0;
    const perPacketBytes = Math.max(1, this.#packetLimitBytes - PACKET_OVERHEAD_BYTES);
    return packetsFilledBy(fifo, perPacketBytes);
  }

  beginVisit(packets: number): void {
    this.#packetsLeft = packets;
    this.#firstOfVisit = true;
  }

  nextPacket(target: Uint8Array, view: DataView, offset: number, limitBytes: number): number {
    this.#packetLimitBytes = limitBytes;
    if (this.nothingQueued) return 0;
    const packer = this.#queueInUse;
    if (packer.fifo.count === 0) return 0;
    this.#packetsLeft--;
    const length =
      packer === this.#normal
        ? packer.nextPacket(target, view, offset, limitBytes)
        : packer.nextPacket(target, view, offset, limitBytes, this.#mayBeginInTransition);
    this.#firstOfVisit = false;
    if (packer.fifo.count === 0 || this.#packetsLeft === 0) this.#updateLevel();
    return length;
  }

  /**
   * Begins a message only if this visit can finish it, or if it is too long for any visit. If the synchronization ended
   * with the message half sent, its tail would go to the other family of assemblies.
   */
  readonly #mayBeginInTransition = (messageBytes: number, roomBytes: number): boolean => {
    const laterRoomBytes = this.#packetsLeft * (this.#packetLimitBytes - PACKET_OVERHEAD_BYTES);
    return this.#firstOfVisit || messageBytes <= roomBytes + laterRoomBytes;
  };

  // Calls from the ring's delivery

  /**
   * Handles the payload of a delivered multicast packet (mcast), and delivers the messages that it completes.
   * @returns a description of the fault if the payload is malformed, or null otherwise
   */
  receive(nodeId: number, packet: ByteSpan): string | null {
    const fault = totempgFault(packet.view, packet.offset, packet.length);
    if (fault !== null) return fault;
    const family = this.#assemblingTransitional ? this.#transitionalAssemblies : this.#normalAssemblies;
    let assembly = family.get(nodeId);
    if (!assembly) {
      if (family.size >= PROCESSOR_COUNT_MAX)
        return `totempg: cannot reassemble messages from more than ${PROCESSOR_COUNT_MAX} senders`;
      assembly = new Assembly();
      family.set(nodeId, assembly);
    }
    this.#sender = nodeId;
    const discard = assembly.receive(packet, this.#message, this.#deliverToSender);
    if (discard !== null) this.ring.discarded(nodeId, discard);
    return null;
  }

  #deliverMessage(nodeId: number): void {
    const message = this.#message;
    const joined = this.#joined;
    for (let i = 0; i < joined.length; i++) {
      const { prefix, receiver } = joined[i]!;
      if (!startsWithPrefix(message, prefix)) continue;
      message.offset += prefix.length;
      message.length -= prefix.length;
      receiver.deliver(nodeId, message);
      return;
    }
    this.#deliverToNamedGroups(nodeId);
  }

  /** Handles a message to several groups, or to none that was joined here; both are rare. */
  #deliverToNamedGroups(nodeId: number): void {
    const { bytes, view, offset, length } = this.#message;
    const listLength = groupListLength(this.#message);
    if (listLength === null) {
      this.ring.malformed(
        `node ${nodeId}`,
        `totempg: group list does not fit in the message of ${length} bytes`,
      );
      return;
    }
    const receivers = this.#joined.filter(({ prefix }) => namesGroup(this.#message, prefix));
    for (const { receiver } of receivers) {
      this.#message.pointAt(bytes, view, offset + listLength, length - listLength);
      receiver.deliver(nodeId, this.#message);
    }
  }

  configurationChanged(change: ConfigurationChange): void {
    this.safeWaiters.ringEnded();
    for (const nodeId of change.left) {
      this.#dropAssembly(this.#normalAssemblies, nodeId, "senderLeft");
      this.#dropAssembly(this.#transitionalAssemblies, nodeId, "senderLeft");
    }
    if (change.kind === "regular") {
      if (this.#transitions === "immediate") this.#endTransition();
      else this.#beginSynchronization(change.joined);
    }
    for (const { receiver } of this.#joined) receiver.configurationChanged?.(change);
    this.#updateLevel();
  }

  ringProposed(proposal: Proposal): void {
    for (const { receiver } of this.#joined) receiver.ringProposed?.(proposal);
  }
}

/** @param perPacketBytes the bytes of messages, and of their lengths, that one packet carries */
function packetsFilledBy(fifo: MessageFifo, perPacketBytes: number): number {
  return Math.ceil((fifo.byteLength + LENGTH_BYTES * fifo.count) / perPacketBytes);
}

function longestUnfinished(family: ReadonlyMap<number, Assembly>): number {
  let longest = 0;
  for (const { unfinishedBytes } of family.values()) longest = Math.max(longest, unfinishedBytes);
  return longest;
}

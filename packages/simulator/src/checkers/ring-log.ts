import { ByteSpan } from "@corosync/codec";
import type { RingId } from "@corosync/totem";
import type { ConfigurationChange, ProcessGroups, TotemGroup } from "@corosync/totem/internal";
import { hashView } from "../runtime/byte-hash.ts";
import type { RingChecks } from "./ring-checks.ts";
import { readTrailer, TRAILER_BYTES, writeTrailer } from "./wire-format.ts";

/** The message id and header length of a CPG multicast, and the offset of its pid. */
const CPG_MCAST = { id: 0x0002_0003, headerBytes: 184, pidAt: 160 } as const;

/**
 * Intercepts the traffic above and below the ring for one incarnation of a node. It reports events to the checks, and
 * appends an identifying trailer to each message.
 */
export class RingLog {
  #numbers = 0;
  /** How many messages each process of this node has multicast, by pid. */
  readonly #clientNumbers = new Map<number, number>();
  readonly #header = new ByteSpan(new Uint8Array(0));
  readonly #payload = new ByteSpan(new Uint8Array(0));
  #buffer = new ByteSpan(new Uint8Array(4096));

  constructor(
    readonly nodeId: number,
    readonly checks: RingChecks,
  ) {}

  /** Called when the ring enters COMMIT. */
  committed(ringId: RingId): void {
    this.checks.committed(ringId);
  }

  /** Called when the ring sends a mcast. */
  mcastSent(packet: ByteSpan): void {
    this.checks.mcastSent(packet);
  }

  /** Called when the ring sends a token or a commit token. */
  tokenSent(target: number, packet: ByteSpan): void {
    this.checks.tokenSent(target, packet);
  }

  /** Marks the incarnation as ended. */
  end(): void {
    this.checks.incarnation.alive = false;
  }

  /** Wraps the process groups so that the checks see their traffic. */
  watch(groups: ProcessGroups): ProcessGroups {
    let first = true;
    return {
      nodeId: groups.nodeId,
      maxMessageBytes: groups.maxMessageBytes - TRAILER_BYTES,
      get queueLevel() {
        return groups.queueLevel;
      },
      acknowledgeTransition: () => {
        this.checks.incarnation.synchronizing = false;
        groups.acknowledgeTransition();
      },
      afterToken: (work) => groups.afterToken(work),
      whenSafe: (done) => groups.whenSafe(done),
      onQueueLevel: (listener) => groups.onQueueLevel(listener),
      join: (name, receiver): TotemGroup => {
        const announces = first;
        first = false;
        const group = groups.join(name, {
          deliver: (from, message) => {
            this.#delivered(from, message);
            receiver.deliver(from, message);
          },
          configurationChanged: (change: ConfigurationChange) => {
            if (announces) this.checks.changed(change);
            receiver.configurationChanged?.(change);
          },
          ringProposed: (proposal) => receiver.ringProposed?.(proposal),
        });
        return { multicast: (...message) => this.#multicast(group, ...message) };
      },
    };
  }

  #multicast(group: TotemGroup, header: ByteSpan, payload?: ByteSpan, queue?: "current" | "normal"): boolean {
    const { incarnation } = this.checks;
    const contentBytes = header.length + (payload?.length ?? 0);
    const whole = this.#room(contentBytes + TRAILER_BYTES);
    whole.bytes.set(header.subarray());
    if (payload !== undefined) whole.bytes.set(payload.subarray(), header.length);
    const hash = hashView(whole.view, 0, contentBytes);
    const number = this.#numbers;
    writeTrailer(whole.view, contentBytes, {
      nodeId: this.nodeId,
      incarnation: incarnation.number,
      number,
      hash,
    });
    // Keep the message in one piece or two, as it was given, because the ring treats these cases differently.
    const { bytes, view, length } = whole;
    const first = payload === undefined ? whole : this.#header.pointAt(bytes, view, 0, header.length);
    const second = payload && this.#payload.pointAt(bytes, view, header.length, length - header.length);
    if (!group.multicast(first, second, queue)) return false;
    this.#numbers++;
    this.checks.sent(number, hash, this.#clientName(header), queue);
    return true;
  }

  #room(length: number): ByteSpan {
    if (this.#buffer.bytes.length < length) this.#buffer = new ByteSpan(new Uint8Array(2 * length));
    this.#buffer.length = length;
    return this.#buffer;
  }

  /** `node/pid:number` for a message of a process; the engine multicasts them in their order. */
  #clientName(header: ByteSpan): string | null {
    if (header.length !== CPG_MCAST.headerBytes || header.u32(0) !== CPG_MCAST.id) return null;
    const pid = header.u32(CPG_MCAST.pidAt);
    const number = this.#clientNumbers.get(pid) ?? 0;
    this.#clientNumbers.set(pid, number + 1);
    return `${this.nodeId}/${pid}:${number}`;
  }

  /** Checks a message and takes its trailer off. */
  #delivered(from: number, message: ByteSpan): void {
    const contentBytes = message.length - TRAILER_BYTES;
    if (contentBytes < 0) {
      this.checks.delivered(from, { nodeId: 0, incarnation: 0, number: 0, hash: 0 }, -1);
      return;
    }
    const trailer = readTrailer(message.view, message.offset + contentBytes);
    this.checks.delivered(from, trailer, hashView(message.view, message.offset, contentBytes));
    message.length = contentBytes;
  }
}

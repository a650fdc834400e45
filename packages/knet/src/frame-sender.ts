import type { PacketEnvelope } from "@corosync/crypto";
import { ALL_RECEIVERS, type ReplayGuard } from "@corosync/crypto/internal";
import { DATA_HEADER_BYTES, FRAGMENTS_MAX, MESSAGE_BYTES_MAX, writeDataHeader } from "./frame.ts";
import type { Host } from "./host.ts";
import type { HostTable } from "./host-table.ts";
import type { KnetCounters } from "./knet-counters.ts";
import type { Datagrams, KnetEnvironment, SendRefused } from "./knet-environment.ts";
import { count, type Link, type LinkCounters, type Route } from "./link.ts";
import { type MessageCompression, ZSTD } from "./message-compression.ts";
import type { ReplayReport } from "./replay-report.ts";
import type { DatagramBatch } from "./sockets/peer-socket.ts";

/** At each multiple of this message number all hosts are pinged, so that idle ones keep up (spec knet 5.1). */
const FORCED_PING_SEQUENCES = 8191;
/**
 * For how long segmentation offload is not used after a message has needed extra copies (spec knet 8). Some drivers drop
 * segmented datagrams without an error, while pings still pass. Ordinary packet loss looks the same, so the offload is
 * tried again. With a faulty driver, each such attempt delays the ring by a few token rotations.
 */
const SEGMENTATION_PAUSE_MS = 10 * 60_000;

/** What the sender, the receiver and the link monitor of one host share. */
export interface KnetParts {
  readonly environment: KnetEnvironment;
  readonly envelope: PacketEnvelope;
  /** Seals and opens with the envelope. */
  readonly guard: ReplayGuard;
  readonly replays: ReplayReport;
  readonly table: HostTable;
  readonly counters: KnetCounters;
}

/** Numbers, compresses, fragments and seals messages (spec knet 8), and seals the frames that monitor the links. */
export class FrameSender {
  compression: MessageCompression;
  readonly #environment: KnetEnvironment;
  readonly #envelope: PacketEnvelope;
  readonly #guard: ReplayGuard;
  readonly #table: HostTable;
  readonly #counters: KnetCounters;
  readonly #forcePings: () => void;
  readonly #frame = new Uint8Array(MESSAGE_BYTES_MAX);
  readonly #datagrams: Datagrams = {
    bytes: new Uint8Array(0),
    offsets: new Uint32Array(FRAGMENTS_MAX),
    lengths: new Uint32Array(FRAGMENTS_MAX),
    count: 0,
    maySegment: false,
  };
  /** Whether a socket still reads the bytes of `#datagrams`, so that the next message needs others. */
  #isBufferInUse = false;
  #sequence = 0;
  /** The time from which multicasts may use segmentation offload. */
  #segmentationResumesMs = Number.NEGATIVE_INFINITY;
  /** The callback for refused data by link number, which is kept so that sending allocates none. */
  readonly #dataRefused: SendRefused[] = [];

  /** @param forcePings sends an untimed ping on every link */
  constructor(parts: KnetParts, compression: MessageCompression, forcePings: () => void) {
    this.#environment = parts.environment;
    this.#envelope = parts.envelope;
    this.#guard = parts.guard;
    this.#table = parts.table;
    this.#counters = parts.counters;
    this.compression = compression;
    this.#forcePings = forcePings;
  }

  /** The number of the last message, or 0 before the first. */
  get sequence(): number {
    return this.#sequence;
  }

  multicast(message: Uint8Array, offset: number, length: number): void {
    checkLength(length);
    this.#addMulticast(message, offset, length);
    this.#sendToAll(true);
  }

  multicastBatch({ bytes, offsets, lengths, count, maySegment = true }: DatagramBatch): void {
    for (let i = 0; i < count; i++) checkLength(lengths[i]!);
    // With "rr", each message takes the next link.
    const sharedBytes = this.#table.topology.policy === "rr" ? 0 : this.#table.dataMtuBytes;
    for (let i = 0; i < count; i++) {
      const isAlone = lengths[i]! > sharedBytes;
      // A forced ping announces the next message's number, and must not overtake the messages before that.
      const forcesPing = (this.#sequence + 1) % FORCED_PING_SEQUENCES === 0;
      if (isAlone || forcesPing || this.#datagrams.count === FRAGMENTS_MAX) this.#sendToAll(maySegment);
      this.#addMulticast(bytes, offsets[i]!, lengths[i]!);
      // Whether the fragments of one message are segmented is decided by `#suspendSegmentation` alone.
      if (isAlone) this.#sendToAll(true);
    }
    this.#sendToAll(maySegment);
  }

  #addMulticast(message: Uint8Array, offset: number, length: number): void {
    count(this.#counters.toSelf, length);
    if (this.#table.routes.length > 0) this.#seal(message, offset, length, ALL_RECEIVERS);
  }

  /** Sends the datagrams that `#seal` has prepared, if any, to every reachable host. */
  #sendToAll(maySegment: boolean): void {
    const datagrams = this.#datagrams;
    if (datagrams.count === 0) return;
    datagrams.maySegment =
      maySegment && datagrams.count > 1 && this.#environment.now() >= this.#segmentationResumesMs;
    if (this.#table.topology.policy === "rr") {
      for (const host of this.#table.recipients) this.#sendTo(host);
    } else for (const route of this.#table.routes) this.#send(route);
    datagrams.count = 0;
  }

  send(hostId: number, message: Uint8Array, offset: number, length: number, fragmentCopies: number): boolean {
    checkLength(length);
    const host = this.#table.hosts.get(hostId);
    if (!host?.reachable) return false;
    this.#seal(message, offset, length, hostId);
    // The loss of a unicast, such as the commit token of a large ring, would never suspend a faulty offload.
    this.#datagrams.maySegment = false;
    const copies = this.#datagrams.count > 1 ? fragmentCopies : 1;
    if (copies > 1) this.#suspendSegmentation(host);
    for (let i = 0; i < copies; i++) this.#sendTo(host);
    this.#datagrams.count = 0;
    return true;
  }

  /** @param host the host that keeps missing a message */
  #suspendSegmentation(host: Host): void {
    this.#segmentationResumesMs = this.#environment.now() + SEGMENTATION_PAUSE_MS;
    for (const link of host.active)
      this.#environment.segmentationSuspended?.(link.number, SEGMENTATION_PAUSE_MS);
  }

  #sendTo(host: Host): void {
    const { active } = host;
    if (this.#table.topology.policy === "rr") this.#send(active[host.turn++ % active.length]!.route);
    else for (const link of active) this.#send(link.route);
  }

  /** Sends the datagrams that `#seal` prepared. */
  #send({ link, links, hostIds }: Route): void {
    const datagrams = this.#datagrams;
    let bytes = 0;
    let longestBytes = 0;
    for (let i = 0; i < datagrams.count; i++) {
      bytes += datagrams.lengths[i]!;
      longestBytes = Math.max(longestBytes, datagrams.lengths[i]!);
    }
    for (let i = 0; i < links.length; i++) {
      const { counters, mtu } = links[i]!;
      counters.tx.data.packets += datagrams.count;
      counters.tx.data.bytes += bytes;
      mtu.sent(longestBytes);
    }
    this.#dataRefused[link] ??= this.#refusalCounter(link, "data");
    if (this.#environment.send(link, hostIds, datagrams, this.#dataRefused[link])) this.#isBufferInUse = true;
  }

  #refusalCounter(link: number, kind: keyof LinkCounters["tx"]): SendRefused {
    return (hostId, datagrams, code) => {
      const counters = this.#table.hosts.get(hostId)?.links[link]?.counters;
      // The search for the MTU sends probes that are too long on purpose.
      if (counters === undefined || (kind === "pmtu" && code === "EMSGSIZE")) return;
      counters.txErrors[kind] += datagrams;
      if (kind === "ping") counters.pingError = code;
    };
  }

  /** Cuts a message into frames, seals each once for all receivers, and appends them to `#datagrams`. */
  #seal(message: Uint8Array, offset: number, length: number, receiver: number): void {
    const { hostId } = this.#table.topology;
    const shorter = this.#compress(message, offset, length);
    const source = shorter ?? message;
    const end = shorter === null ? offset + length : shorter.length;
    let at = shorter === null ? offset : 0;

    const payloadBytes = this.#table.dataMtuBytes;
    const fragments = Math.ceil((end - at) / payloadBytes);
    const slotBytes = this.#envelope.sealedLength(DATA_HEADER_BYTES + Math.min(payloadBytes, end - at));
    const datagrams = this.#datagrams;
    const start = this.#makeRoom(fragments * slotBytes);
    const sequence = this.#nextSequence();
    for (let i = 0; i < fragments; i++, at += payloadBytes) {
      const next = Math.min(at + payloadBytes, end);
      const frameBytes = DATA_HEADER_BYTES + next - at;
      writeDataHeader(
        this.#frame,
        hostId,
        sequence,
        shorter === null ? 0 : this.compression.kind,
        receiver === ALL_RECEIVERS,
        fragments,
        i + 1,
      );
      this.#frame.set(source.subarray(at, next), DATA_HEADER_BYTES);
      const slot = start + i * slotBytes;
      datagrams.offsets[datagrams.count] = slot;
      datagrams.lengths[datagrams.count] = this.#sealFrame(frameBytes, datagrams.bytes, slot, receiver);
      datagrams.count++;
    }
  }

  /** Returns the offset of `neededBytes` free bytes behind the datagrams that are waiting in `#datagrams`. */
  #makeRoom(neededBytes: number): number {
    const datagrams = this.#datagrams;
    const last = datagrams.count - 1;
    const usedBytes = last < 0 ? 0 : datagrams.offsets[last]! + datagrams.lengths[last]!;
    if (this.#isBufferInUse || datagrams.bytes.length < usedBytes + neededBytes) {
      const bytes = new Uint8Array(2 * usedBytes + neededBytes);
      bytes.set(datagrams.bytes.subarray(0, usedBytes));
      datagrams.bytes = bytes;
    }
    this.#isBufferInUse = false;
    return usedBytes;
  }

  #sealFrame(length: number, out: Uint8Array, outOffset: number, receiver: number): number {
    const frame = this.#frame;
    if (this.#envelope.overheadBytes === 0) return this.#envelope.seal(frame, 0, length, out, outOffset);
    const { txCrypt } = this.#counters;
    const startMs = this.#environment.now();
    const sealedLength = this.#guard.seal(frame, 0, length, out, outOffset, receiver);
    txCrypt.times.add(this.#environment.now() - startMs);
    txCrypt.packets++;
    this.#counters.txCryptOverheadBytes += sealedLength - length;
    return sealedLength;
  }

  /** Returns the compressed message, or null if it is to be sent uncompressed. */
  #compress(message: Uint8Array, offset: number, length: number): Uint8Array | null {
    const { kind, thresholdBytes } = this.compression;
    if (kind === 0) return null;
    const counters = this.#counters;
    const startMs = this.#environment.now();
    const isRead = kind !== ZSTD || this.#eachUses(ZSTD);
    const shorter =
      length > thresholdBytes && isRead
        ? this.compression.compress(message.subarray(offset, offset + length))
        : null;
    if (shorter === null || shorter.length >= length) {
      counters.txUncompressedPackets++;
      return null;
    }
    counters.txCompressed.add(length, shorter.length, this.#environment.now() - startMs);
    return shorter;
  }

  #eachUses(compression: number): boolean {
    for (const host of this.#table.hosts.values())
      if (host.reachable && host.compression !== compression) return false;
    return true;
  }

  /** Sequence numbers run from 1 to 65535 and then wrap around. */
  #nextSequence(): number {
    this.#sequence = (this.#sequence % 0xffff) + 1;
    if (this.#sequence % FORCED_PING_SEQUENCES === 0) this.#forcePings();
    return this.#sequence;
  }

  /** @param kind the counter for this frame; answers to probes are not counted, as in C */
  sendControl(link: Link, kind: "ping" | "pong" | "pmtu" | null, frame: Uint8Array): void {
    const bytes = this.sealControl(link.hostId, frame);
    if (kind !== null) count(link.counters.tx[kind], bytes.length);
    const lengths = Uint32Array.of(bytes.length);
    if (kind === "ping") link.counters.pingError = null;
    const datagrams = { bytes, offsets: new Uint32Array(1), lengths, count: 1 };
    this.#environment.send(
      link.number,
      [link.hostId],
      datagrams,
      this.#refusalCounter(link.number, kind ?? "pmtu"),
    );
  }

  /** Returns a sealed ping, probe or answer. */
  sealControl(hostId: number, frame: Uint8Array): Uint8Array {
    const bytes = new Uint8Array(this.#envelope.sealedLength(frame.length));
    this.#guard.seal(frame, 0, frame.length, bytes, 0, hostId);
    if (this.#envelope.overheadBytes > 0) this.#counters.txCrypt.packets++;
    return bytes;
  }
}

function checkLength(length: number): void {
  if (length >= 1 && length <= MESSAGE_BYTES_MAX) return;
  throw new RangeError(`a message must be between 1 and ${MESSAGE_BYTES_MAX} bytes long, but is ${length}`);
}

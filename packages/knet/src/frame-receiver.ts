import { ByteSpan } from "@corosync/codec";
import type { PacketEnvelope } from "@corosync/crypto";
import { MESSAGE_LANE, type ReplayGuard } from "@corosync/crypto/internal";
import { LogLimiter, type PeerError } from "@corosync/support";
import { MAX_LINKS } from "@corosync/support/defaults";
import {
  DATA_HEADER_BYTES,
  FRAME_BYTES_MIN,
  FrameType,
  MESSAGE_BYTES_MAX,
  MESSAGE_CHANNEL,
  ReceivedFrame,
  VERSION,
} from "./frame.ts";
import type { KnetParts } from "./frame-sender.ts";
import type { Host } from "./host.ts";
import type { HostTable } from "./host-table.ts";
import type { KnetCounters } from "./knet-counters.ts";
import type { KnetEnvironment } from "./knet-environment.ts";
import { count, type Link } from "./link.ts";
import type { LinkMonitor } from "./link-monitor.ts";
import type { MessageCompression } from "./message-compression.ts";
import type { ReplayReport } from "./replay-report.ts";

/** Opens and checks datagrams (spec knet 4.4). It delivers messages, and passes other frames to the link monitor. */
export class FrameReceiver {
  compression: MessageCompression;
  readonly #environment: KnetEnvironment;
  readonly #envelope: PacketEnvelope;
  readonly #guard: ReplayGuard;
  readonly #replays: ReplayReport;
  readonly #table: HostTable;
  readonly #counters: KnetCounters;
  readonly #monitor: LinkMonitor;
  readonly #errorLimiter = new LogLimiter({ backsOff: true });
  readonly #received = new ReceivedFrame(MESSAGE_BYTES_MAX);
  readonly #message = new ByteSpan(this.#received.bytes);

  constructor(parts: KnetParts, compression: MessageCompression, monitor: LinkMonitor) {
    this.#environment = parts.environment;
    this.#envelope = parts.envelope;
    this.#guard = parts.guard;
    this.#replays = parts.replays;
    this.#table = parts.table;
    this.#counters = parts.counters;
    this.compression = compression;
    this.#monitor = monitor;
  }

  /** The senders whose datagrams were refused most recently, and why. */
  get refusals(): readonly PeerError[] {
    return this.#errorLimiter.latest;
  }

  receive(bytes: Uint8Array, offset: number, length: number, from: string): void {
    // An empty datagram only tests whether the port is open. libknet ignores it, too.
    if (length === 0) return;
    if (!this.#table.hasAddress(from)) {
      this.#environment.unlisted?.(from);
      this.#refuse(from, "Packet rejected: its source address belongs to no configured host");
      return;
    }
    const startMs = this.#environment.now();
    const frame = this.#received;
    frame.length = this.#guard.open(bytes, offset, length, frame.bytes, 0, frame.label);
    const openedMs = this.#environment.now();
    if (frame.length < 0) {
      this.#environment.undecryptable?.(from);
      this.#refuse(from, "Unable to decrypt packet: check authkey, crypto_cipher and crypto_hash");
      return;
    }
    if (frame.length < FRAME_BYTES_MIN || frame.version !== VERSION) {
      this.#refuse(
        from,
        "Packet is not a knet frame: check whether the sender uses encryption while this node does not",
      );
      return;
    }
    const host = this.#table.hosts.get(frame.hostId);
    if (host === undefined) {
      this.#environment.unknownHost?.(frame.hostId);
      this.#refuse(from, `The packet's sender, host ${frame.hostId}, is not in the host list`);
    } else if (frame.type === FrameType.Data) {
      if (this.#envelope.overheadBytes > 0) {
        const { rxCrypt } = this.#counters;
        rxCrypt.packets++;
        rxCrypt.times.add(openedMs - startMs);
      }
      this.#takeData(host, from, openedMs);
    } else {
      const link = frame.link < MAX_LINKS ? host.links[frame.link] : undefined;
      if (link?.address === from) this.#monitor.take(frame, host, link);
      else
        this.#refuse(from, `The packet's source is not the address of host ${host.id} on link ${frame.link}`);
    }
  }

  #refuse(from: string, reason: string): void {
    const line = this.#errorLimiter.admit(
      from,
      `rx: ${reason} (from ${from})`,
      this.#environment.now(),
      reason,
    );
    if (line !== null) this.#environment.log("error", line);
  }

  #takeData(host: Host, from: string, nowMs: number): void {
    const frame = this.#received;
    const link = host.linkFrom(from);
    if (link === undefined || frame.length <= DATA_HEADER_BYTES) {
      this.#refuse(
        from,
        link
          ? "Data packet has no payload"
          : "The packet's source address belongs to no link of the sending host",
      );
      return;
    }
    count(link.counters.rx.data, frame.length);
    if (!this.#applyReplayProtection(link, nowMs)) return;
    link.pings.heard();
    // A host that sends messages hears us, so the link is up before all pings are answered, as with libknet 1.27.
    if (!host.reachable && link.answers) this.#monitor.linkUp(host, link);
    if (!host.reachable) {
      this.#environment.log("debug", `rx: Dropping data from host ${host.id}, which has no link up yet`);
      return;
    }
    host.heard(frame.sequence, nowMs);
    if (frame.compression !== 0) host.compression = frame.compression;
    if (frame.channel !== MESSAGE_CHANNEL) return;
    const { sequence, fragments } = frame;
    if (fragments <= 1) {
      if (!host.window.takeMessage(sequence)) return;
      if (frame.compression === 0) {
        const payloadBytes = frame.length - DATA_HEADER_BYTES;
        const message = this.#message.pointAt(frame.bytes, frame.view, DATA_HEADER_BYTES, payloadBytes);
        this.#environment.deliver(message, host.id);
      } else this.#decompress(frame.bytes.subarray(DATA_HEADER_BYTES, frame.length), host.id, from);
      return;
    }
    const payload = frame.bytes.subarray(DATA_HEADER_BYTES, frame.length);
    const message = host.window.takeFragment(sequence, fragments, frame.fragment, payload);
    if (message === null) return;
    if (frame.compression === 0) this.#environment.deliver(new ByteSpan(message), host.id);
    else this.#decompress(message, host.id, from);
  }

  /** Returns whether the data frame passes. All links share one window, since any of them may carry it. */
  #applyReplayProtection(link: Link, nowMs: number): boolean {
    const verdict = this.#guard.judge(this.#received.label, link.hostId, MESSAGE_LANE);
    if (verdict === "fresh") return true;
    if (verdict === "unproven") this.#monitor.challenge(link, nowMs);
    if (!this.#guard.isEnforced) return true;
    this.#counters.rxNotFreshPackets++;
    const mayBeCopy = this.#table.topology.policy === "active" || this.#received.fragments > 1;
    const isByDesign = mayBeCopy && (verdict === "repeated" || verdict === "overtaken");
    if (!isByDesign) this.#replays.refused(link.hostId, verdict, link.address, nowMs);
    return false;
  }

  #decompress(compressed: Uint8Array, hostId: number, from: string): void {
    const kind = this.#received.compression;
    const startMs = this.#environment.now();
    const message = this.compression.decompress(kind, compressed);
    if (message === null) {
      this.#refuse(from, `Unable to decompress a packet in compression format ${kind}`);
      return;
    }
    const durationMs = this.#environment.now() - startMs;
    this.#counters.rxCompressed.add(message.length, compressed.length, durationMs);
    this.#environment.deliver(new ByteSpan(message), hostId);
  }
}

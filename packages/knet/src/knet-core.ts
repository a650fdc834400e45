import { ByteSpan } from "@corosync/codec";
import { type LogLevel, LogLimiter, type PeerError } from "@corosync/codec/internal";
import type { PacketEnvelope } from "@corosync/crypto";
import {
  DATA_HEADER_BYTES,
  FRAGMENTS_MAX,
  FRAME_BYTES_MIN,
  FrameType,
  HEADER_BYTES_MAX,
  MESSAGE_BYTES_MAX,
  MESSAGE_CHANNEL,
  PING_BYTES,
  PROBE_HEADER_BYTES,
  pingFrame,
  probeFrame,
  ReceivedFrame,
  VERSION,
  writeDataHeader,
} from "./frame.ts";
import { Host, LINKS_MAX, type LinkPolicy } from "./host.ts";
import { KnetCounters } from "./knet-counters.ts";
import { count, Link, type LinkTimes, type Route, TICK_MS } from "./link.ts";
import { type MessageCompression, ZSTD } from "./message-compression.ts";
import { PathMtu, PROOF_INTERVAL_MS } from "./path-mtu.ts";

/** At each multiple of this message number all hosts are pinged, so that idle ones keep up (spec knet 5.1). */
const FORCED_PING_SEQUENCES = 8191;
/** The time in a ping from a connected socket. It marks the answer, which says nothing about the link's own socket. */
const CONNECTED_PING_MS = Number.POSITIVE_INFINITY;
/** The number of a link's failures whose times are kept. */
const FAILURES_KEPT = 32;
/** With more hosts than this, they take turns in having their path MTU confirmed. */
const FEW_HOSTS = 5;
/** What each further host adds to the wait before a ping is repeated. All hosts repeat theirs to one that is busy. */
const REPEAT_PER_HOST_MS = 20;
/** The maximum length of a UDP datagram. */
const DATAGRAM_BYTES_MAX = 65_507;
/** For each IP version, the size of the IP and UDP headers, and the minimum MTU including those headers. */
const HEADERS = { 4: { bytes: 28, leastMtuBytes: 576 }, 6: { bytes: 48, leastMtuBytes: 1280 } } as const;

/** A node of the network, remote or local. */
export interface KnetHost {
  /** The id of the host, from 1 to 65535. */
  readonly hostId: number;
  /** The numeric address on each link, in canonical form, or null where the host is not on the link. */
  readonly addresses: readonly (string | null)[];
}

/** The settings of one link, which is a network that connects the hosts. */
export interface LinkSettings extends LinkTimes {
  /** The MTU of this node's interface, including the IP header. */
  readonly interfaceMtuBytes: number;
}

/** The hosts, and the links to each. */
export interface KnetTopology {
  /** The id of the local host. */
  readonly hostId: number;
  readonly hosts: readonly KnetHost[];
  /** Up to 8 links, indexed by link number. An unused number has null. */
  readonly links: readonly (LinkSettings | null)[];
  readonly policy: LinkPolicy;
  /** Whether to avoid a link that loses far more than another. Default true; libknet goes by priority alone. */
  readonly avoidsLossyLinks?: boolean;
  /** A fixed MTU, including the IP header, or 0 to discover the MTU. */
  readonly mtuBytes: number;
  readonly mtuSearchIntervalMs: number;
}

/** Datagrams that share one buffer. */
export interface Datagrams {
  bytes: Uint8Array;
  readonly offsets: Uint32Array;
  readonly lengths: Uint32Array;
  count: number;
}

/** What the links show about a host, for a user that detects failures or retransmits. */
export interface HostEvents {
  /**
   * Called when there is evidence that a host's process has ended: every link that is up says "port unreachable"
   * ("refused"), or a new process has replaced it ("restarted"). A firewall can cause the former.
   */
  suspect?(hostId: number, evidence: "refused" | "restarted"): void;
  /** Called for each ping, probe or answer from a host, unless it has restarted and has not sent a message since. */
  heard?(hostId: number): void;
  /** Called when messages to a host take other links from now on. Those that were just sent may have been lost. */
  pathChanged?(hostId: number): void;
  /** Called for each datagram, which is dropped unread, from a numeric address that no host has. */
  unlisted?(address: string): void;
}

/** The core's interface to the outside world. Its methods may send messages, but must not call `receive`. */
export interface KnetEnvironment extends HostEvents {
  /** Monotonic time in ms, with fractions. */
  now(): number;
  /**
   * Sends every datagram to each of these hosts on a link, and drops those that cannot be sent. Returns whether the
   * buffer is still in use after the call. `hostIds` remains the same array until the set of hosts changes.
   */
  send(link: number, hostIds: readonly number[], datagrams: Datagrams): boolean;
  /**
   * Sends one datagram from another socket, which is connected to the host. Provide it if only such a socket can detect
   * `portUnreachable`, as with Node's own.
   */
  readonly sendConnected?: ((link: number, hostId: number, datagram: Uint8Array) => void) | undefined;
  /** Called with each received message. The message is valid only during the call. */
  deliver(message: ByteSpan, hostId: number): void;
  /** Called when a host becomes reachable or unreachable. */
  reachable(hostId: number, reachable: boolean): void;
  /** Called when a host that we hear on a link does not hear us there, and when it hears us again. */
  oneWay(hostId: number, link: number, isOneWay: boolean): void;
  /** Receives log lines. Lines that libknet also logs have the same wording. */
  log(level: LogLevel, text: string): void;
}

/**
 * Carries messages of up to 64 KiB between known hosts, over up to eight links each, as libknet 1.25 does (spec knet).
 * It has no socket and no clock: it takes datagrams and the time, and produces datagrams, messages and log lines.
 * Messages may be lost but are never duplicated. A user that needs reliability, such as the ring, has to retransmit.
 */
export class KnetCore {
  readonly counters = new KnetCounters();
  readonly #environment: KnetEnvironment;
  readonly #envelope: PacketEnvelope;
  readonly #errorLimiter = new LogLimiter();
  readonly #received = new ReceivedFrame(MESSAGE_BYTES_MAX);
  readonly #message: ByteSpan;
  readonly #frame = new Uint8Array(MESSAGE_BYTES_MAX);
  readonly #datagrams: Datagrams = {
    bytes: new Uint8Array(0),
    offsets: new Uint32Array(FRAGMENTS_MAX),
    lengths: new Uint32Array(FRAGMENTS_MAX),
    count: 0,
  };
  /** Whether a socket still reads the bytes of `#datagrams`, so that the next message needs others. */
  #isBufferInUse = false;
  #topology: KnetTopology;
  #compression: MessageCompression;
  #hosts: ReadonlyMap<number, Host> = new Map();
  #addresses: ReadonlySet<string> = new Set();
  /** The hosts that a multicast reaches, grouped by link. */
  #routes: readonly Route[] = [];
  #reached: ReadonlySet<number> = new Set();
  #sequence = 0;
  /** The hosts that have answered a ping of this process, and so know that its message numbers have begun anew. */
  readonly #answered = new Set<number>();
  /** Longest datagram that passes on all active links, and the data MTU that was logged last. */
  #datagramBytes = 0;
  #loggedMtuBytes = 0;
  #tickedMs: number;
  /** The host whose turn it is to have its path MTU confirmed. */
  #hostInTurn: Host | undefined;

  /** @param envelope an envelope in the format "knet"; a `ChangingEnvelope` may be changed while in use */
  constructor(
    topology: KnetTopology,
    envelope: PacketEnvelope,
    compression: MessageCompression,
    environment: KnetEnvironment,
  ) {
    this.#environment = environment;
    this.#envelope = envelope;
    this.#compression = compression;
    this.#topology = topology;
    this.#message = new ByteSpan(this.#received.bytes);
    this.#tickedMs = environment.now();
    this.setTopology(topology);
  }

  /** The other hosts, by id. */
  get hosts(): ReadonlyMap<number, Host> {
    return this.#hosts;
  }

  /** The senders whose datagrams were refused most recently, and why. */
  get refusals(): readonly PeerError[] {
    return this.#errorLimiter.latest;
  }

  /** Whether we currently hear a host that does not hear us on any link. */
  isOneWay(hostId: number): boolean {
    const host = this.#hosts.get(hostId);
    const nowMs = this.#environment.now();
    return host?.reachable === false && host.links.some((link) => link?.isOneWay(nowMs));
  }

  /** The number of message bytes that currently fit in one datagram. */
  get dataMtuBytes(): number {
    return this.#envelope.plainLimit(this.#datagramBytes) - HEADER_BYTES_MAX;
  }

  /** The number of message bytes that fit in one datagram on this link. */
  linkMtuBytes(link: Link): number {
    return this.#envelope.plainLimit(link.mtu.passingBytes) - HEADER_BYTES_MAX;
  }

  /** Replaces the hosts, links and timing settings. Unchanged links are not interrupted. */
  setTopology(topology: KnetTopology): void {
    this.#topology = topology;
    const hosts = new Map<number, Host>();
    for (const { hostId, addresses } of topology.hosts) {
      if (hostId === topology.hostId) continue;
      const host = this.#hosts.get(hostId) ?? new Host(hostId);
      for (let number = 0; number < LINKS_MAX; number++)
        this.#setLink(host, number, addresses[number] ?? null);
      hosts.set(hostId, host);
    }
    this.#hosts = hosts;
    this.#addresses = new Set(
      [...hosts.values()].flatMap(({ links }) => links.flatMap((link) => link?.address ?? [])),
    );
    this.#reroute([...hosts.values()], true);
  }

  #setLink(host: Host, number: number, address: string | null): void {
    const settings = this.#topology.links[number] ?? null;
    const link = host.links[number];
    if (settings === null || address === null) {
      delete host.links[number];
      return;
    }
    const limits = this.#mtuLimits(settings.interfaceMtuBytes, address);
    if (link?.address !== address) {
      host.links[number] = new Link(host.id, number, address, new PathMtu(limits), settings);
      return;
    }
    link.times = settings;
    if (!link.mtu.isWithin(limits)) link.mtu = new PathMtu(limits);
  }

  #mtuLimits(interfaceMtuBytes: number, address: string): ConstructorParameters<typeof PathMtu>[0] {
    const { mtuBytes, mtuSearchIntervalMs } = this.#topology;
    const headers = HEADERS[address.includes(":") ? 6 : 4];
    const datagram = (mtu: number) => Math.min(mtu - headers.bytes, DATAGRAM_BYTES_MAX);
    return {
      leastBytes: datagram(mtuBytes === 0 ? headers.leastMtuBytes : mtuBytes),
      mostBytes: datagram(mtuBytes === 0 ? interfaceMtuBytes : mtuBytes),
      searchIntervalMs: mtuSearchIntervalMs,
    };
  }

  /** Changes how messages are compressed. */
  setCompression(compression: MessageCompression): void {
    this.#compression = compression;
  }

  // ---- sending

  /**
   * Sends a message of 1 to 65536 bytes to every host that can be reached.
   * @param fragmentCopies how often to send each datagram if the message needs several, all of which must arrive
   * @throws RangeError for another length
   */
  multicast(message: Uint8Array, offset = 0, length = message.length - offset, fragmentCopies = 1): void {
    checkLength(length);
    count(this.counters.toSelf, length);
    if (this.#routes.length === 0) return;
    this.#seal(message, offset, length, true);
    for (let copies = this.#datagrams.count > 1 ? fragmentCopies : 1; copies > 0; copies--) {
      if (this.#topology.policy === "rr") {
        for (const host of this.#hosts.values()) if (host.reachable) this.#sendTo(host);
      } else for (const route of this.#routes) this.#send(route);
    }
  }

  /** Sends a message to one host, and returns whether the host is reachable. @throws RangeError as `multicast` does */
  send(hostId: number, message: Uint8Array, offset = 0, length = message.length - offset): boolean {
    checkLength(length);
    const host = this.#hosts.get(hostId);
    if (!host?.reachable) return false;
    this.#seal(message, offset, length, false);
    this.#sendTo(host);
    return true;
  }

  #sendTo(host: Host): void {
    const { active } = host;
    if (this.#topology.policy === "rr") this.#send(active[host.turn++ % active.length]!.route);
    else for (const link of active) this.#send(link.route);
  }

  /** Sends the datagrams that `#seal` prepared. */
  #send({ link, links, hostIds }: Route): void {
    const datagrams = this.#datagrams;
    let bytes = 0;
    for (let i = 0; i < datagrams.count; i++) bytes += datagrams.lengths[i]!;
    for (let i = 0; i < links.length; i++) {
      const { counters, mtu } = links[i]!;
      counters.tx.data.packets += datagrams.count;
      counters.tx.data.bytes += bytes;
      mtu.sent(datagrams.lengths[0]!);
    }
    if (this.#environment.send(link, hostIds, datagrams)) this.#isBufferInUse = true;
  }

  /** Cuts a message into frames and seals each once, whatever the number of receivers. */
  #seal(message: Uint8Array, offset: number, length: number, broadcast: boolean): void {
    const { hostId } = this.#topology;
    const shorter = this.#compress(message, offset, length);
    const source = shorter ?? message;
    const end = shorter === null ? offset + length : shorter.length;
    let at = shorter === null ? offset : 0;

    const payloadBytes = this.dataMtuBytes;
    const fragments = Math.ceil((end - at) / payloadBytes);
    const slotBytes = this.#envelope.sealedLength(DATA_HEADER_BYTES + Math.min(payloadBytes, end - at));
    const datagrams = this.#datagrams;
    if (this.#isBufferInUse || datagrams.bytes.length < fragments * slotBytes)
      datagrams.bytes = new Uint8Array(fragments * slotBytes);
    this.#isBufferInUse = false;
    const sequence = this.#nextSequence();
    for (let i = 0; i < fragments; i++, at += payloadBytes) {
      const next = Math.min(at + payloadBytes, end);
      const frameBytes = DATA_HEADER_BYTES + next - at;
      writeDataHeader(
        this.#frame,
        hostId,
        sequence,
        shorter === null ? 0 : this.#compression.kind,
        broadcast,
        fragments,
        i + 1,
      );
      this.#frame.set(source.subarray(at, next), DATA_HEADER_BYTES);
      datagrams.offsets[i] = i * slotBytes;
      datagrams.lengths[i] = this.#sealFrame(this.#frame, frameBytes, datagrams.bytes, i * slotBytes);
    }
    datagrams.count = fragments;
  }

  #sealFrame(frame: Uint8Array, length: number, out: Uint8Array, outOffset: number): number {
    if (this.#envelope.overheadBytes === 0) return this.#envelope.seal(frame, 0, length, out, outOffset);
    const { txCrypt } = this.counters;
    const startMs = this.#environment.now();
    const sealedLength = this.#envelope.seal(frame, 0, length, out, outOffset);
    txCrypt.times.add(this.#environment.now() - startMs);
    txCrypt.packets++;
    this.counters.txCryptOverheadBytes += sealedLength - length;
    return sealedLength;
  }

  /** Returns the compressed message, or null if it is to be sent uncompressed. */
  #compress(message: Uint8Array, offset: number, length: number): Uint8Array | null {
    const { kind, thresholdBytes } = this.#compression;
    if (kind === 0) return null;
    const { counters } = this;
    const startMs = this.#environment.now();
    const isRead = kind !== ZSTD || this.#eachUses(ZSTD);
    const shorter =
      length > thresholdBytes && isRead
        ? this.#compression.compress(message.subarray(offset, offset + length))
        : null;
    if (shorter === null || shorter.length >= length) {
      counters.txUncompressedPackets++;
      return null;
    }
    countCompression(counters.txCompressed, length, shorter.length, this.#environment.now() - startMs);
    return shorter;
  }

  #eachUses(compression: number): boolean {
    for (const host of this.#hosts.values())
      if (host.reachable && host.compression !== compression) return false;
    return true;
  }

  /** Sequence numbers run from 1 to 65535 and then wrap around. */
  #nextSequence(): number {
    this.#sequence = (this.#sequence % 0xffff) + 1;
    if (this.#sequence % FORCED_PING_SEQUENCES === 0) this.#eachLink((link) => this.#ping(link, false));
    return this.#sequence;
  }

  // ---- receiving

  /** Handles a datagram from the numeric address `from`. The bytes need to stay valid only during the call. */
  receive(bytes: Uint8Array, offset: number, length: number, from: string): void {
    // An empty datagram only tests whether the port is open. libknet ignores it, too.
    if (length === 0) return;
    if (!this.#addresses.has(from)) {
      this.#environment.unlisted?.(from);
      this.#refuse(from, "Packet rejected: no host has this address");
      return;
    }
    const startMs = this.#environment.now();
    const frame = this.#received;
    frame.length = this.#envelope.open(bytes, offset, length, frame.bytes, 0);
    const openedMs = this.#environment.now();
    if (frame.length < 0) {
      this.#refuse(from, "Unable to decrypt packet: check authkey, crypto_cipher and crypto_hash");
      return;
    }
    if (frame.length < FRAME_BYTES_MIN || frame.version !== VERSION) {
      this.#refuse(from, "Packet is not a knet frame: check whether only the sender uses encryption");
      return;
    }
    const host = this.#hosts.get(frame.hostId);
    if (host === undefined) {
      this.#refuse(from, `Unable to find source host ${frame.hostId} for this packet`);
    } else if (frame.type === FrameType.Data) {
      if (this.#envelope.overheadBytes > 0) {
        const { rxCrypt } = this.counters;
        rxCrypt.packets++;
        rxCrypt.times.add(openedMs - startMs);
      }
      this.#takeData(host, from, openedMs);
    } else {
      const link = frame.link < LINKS_MAX ? host.links[frame.link] : undefined;
      if (link?.address === from) this.#takeControl(host, link);
      else this.#refuse(from, `Host ${host.id} has no link ${frame.link} at this address`);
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
        link ? "Data packet has no payload" : "Unable to determine source link for data packet",
      );
      return;
    }
    count(link.counters.rx.data, frame.length);
    // A host that sends messages hears us, so the link is up before all pings are answered, as with libknet 1.27.
    if (!host.reachable && link.answers) this.#linkUp(host, link);
    if (!host.reachable) {
      this.#environment.log("debug", `rx: Source host ${host.id} not reachable yet. Discarding packet.`);
      return;
    }
    host.heard(nowMs);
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

  #decompress(compressed: Uint8Array, hostId: number, from: string): void {
    const kind = this.#received.compression;
    const startMs = this.#environment.now();
    const message = this.#compression.decompress(kind, compressed);
    if (message === null) {
      this.#refuse(from, `Unable to decompress packet of kind ${kind}`);
      return;
    }
    const durationMs = this.#environment.now() - startMs;
    countCompression(this.counters.rxCompressed, message.length, compressed.length, durationMs);
    this.#environment.deliver(new ByteSpan(message), hostId);
  }

  /** Pings and probes are answered at once, because other hosts use them to measure the link. */
  #takeControl(host: Host, link: Link): void {
    const frame = this.#received;
    const { rx } = link.counters;
    const nowMs = this.#environment.now();
    const isPing = frame.type === FrameType.Ping || frame.type === FrameType.Pong;
    if (frame.length < (isPing ? PING_BYTES : PROBE_HEADER_BYTES)) return;
    switch (frame.type) {
      case FrameType.Ping:
        count(rx.ping, frame.length);
        this.#sendFrame(link, "pong", frame.answer(FrameType.Pong, this.#topology.hostId));
        host.pinged(frame.pingSequence, frame.timed, nowMs);
        if (link.pingReceived(nowMs)) this.#environment.oneWay(host.id, link.number, true);
        if (frame.pingCompression !== 0) host.compression = frame.pingCompression;
        if (host.hasRestarted) this.#environment.suspect?.(host.id, "restarted");
        break;
      case FrameType.Pong:
        count(rx.pong, frame.length);
        if (frame.timeMs === CONNECTED_PING_MS) {
          link.acceptsConnected = true;
          break;
        }
        this.#answered.add(host.id);
        link.mtu.pingAnswered(frame.timeMs);
        if (link.pongReceived()) this.#environment.oneWay(host.id, link.number, false);
        if (link.answered(frame.timeMs, nowMs)) this.#linkUp(host, link);
        if (frame.timeMs <= nowMs) host.answered(frame.timeMs, nowMs);
        this.#judgeLoss(host, nowMs);
        if (link.answers) this.#probe(link, nowMs);
        break;
      case FrameType.Probe:
        count(rx.pmtu, frame.length);
        this.#sendFrame(link, null, frame.answer(FrameType.ProbeAnswer, this.#topology.hostId));
        break;
      case FrameType.ProbeAnswer:
        count(rx.pmtu, frame.length);
        this.#changeMtu(link, () => link.mtu.probeAnswered(frame.probeSize, nowMs));
        this.#probe(link, nowMs);
        break;
    }
    if (!host.hasRestarted) this.#environment.heard?.(host.id);
  }

  /** Handles an ICMP "port unreachable" for a datagram that was sent to this numeric address on a link. */
  portUnreachable(number: number, address: string): void {
    const host = [...this.#hosts.values()].find(({ links }) => links[number]?.address === address);
    if (host === undefined) return;
    const link = host.links[number]!;
    if (this.#environment.sendConnected !== undefined && !link.acceptsConnected) return;
    const isNews = link.connected && !link.isRefused;
    // The link stays up, because ICMP is not authenticated. The next answer to a ping ends the refusal.
    link.isRefused = true;
    if (isNews) {
      this.#reroute([host]);
      // Find out at once whether the other links refuse too, even if the last check has no answer.
      for (const other of host.links) if (other?.connected) this.#check(other);
    }
    if (host.refuses) this.#environment.suspect?.(host.id, "refused");
  }

  // ---- links

  /** Pings the hosts and detects links that no longer answer. Call it every `TICK_MS`. */
  tick(): void {
    const nowMs = this.#environment.now();
    const pauseMs = nowMs - this.#tickedMs - TICK_MS;
    this.#tickedMs = nowMs;
    this.#hostInTurn = [...this.#hosts.values()][Math.floor(nowMs / PROOF_INTERVAL_MS) % this.#hosts.size];
    const repeatMs = REPEAT_PER_HOST_MS * Math.max(0, this.#hosts.size - FEW_HOSTS);
    // A change of cipher or hash changes the room that is left for data.
    this.#logMtu();
    this.#eachLink((link) => {
      // Answers that arrived while the process was paused have not been read yet.
      if (pauseMs > TICK_MS) link.extendTimeouts(pauseMs, nowMs);
      if (link.isLost(nowMs)) this.#linkDown(link);
      this.#changeMtu(link, () => link.mtu.judgeProbe());
      const hasPinged = link.answers && this.#probe(link, nowMs);
      if (hasPinged || !link.isPingDue(nowMs, repeatMs)) return;
      this.#ping(link, true);
      if (link.connected && !link.acceptsConnected) this.#pingConnected(link);
    });
  }

  /**
   * Pings a host on all links now, at most every 10 ms. Call it while messages to the host seem to be lost: a few such
   * calls show which link loses them, and messages then take another.
   */
  checkLinks(hostId: number): void {
    const host = this.#hosts.get(hostId);
    if (!host?.takeCheck(this.#environment.now())) return;
    for (const link of host.links) if (link !== undefined) this.#check(link);
  }

  #check(link: Link): void {
    // This one goes first, because a host sends only a few ICMP errors.
    if (link.acceptsConnected) this.#pingConnected(link);
    this.#ping(link, true, "checked");
  }

  #pingConnected({ hostId, number }: Link): void {
    const { sendConnected } = this.#environment;
    if (sendConnected === undefined) return;
    const frame = pingFrame(
      this.#topology.hostId,
      number,
      CONNECTED_PING_MS,
      this.#sequence,
      true,
      this.#compression.kind,
    );
    sendConnected(number, hostId, this.#sealed(frame));
  }

  #judgeLoss(host: Host, nowMs: number): void {
    for (const { number, isLossy, lossPercent } of host.judgeLoss(
      nowMs,
      this.#topology.avoidsLossyLinks ?? true,
    )) {
      const name = `link: host: ${host.id} link: ${number}`;
      if (isLossy) this.#environment.log("warning", `${name} has lost ${lossPercent} % of its recent pings`);
      else
        this.#environment.log(
          "notice",
          `${name} is no longer lossy: it has lost ${lossPercent} % of its recent pings`,
        );
    }
    this.#reroute([host]);
  }

  #eachLink(action: (link: Link) => void): void {
    for (const { links } of this.#hosts.values()) {
      for (const link of links) if (link !== undefined) action(link);
    }
  }

  #ping(link: Link, timed: boolean, record: "pinged" | "checked" = "pinged"): void {
    const nowMs = this.#environment.now();
    link[record](nowMs);
    const { hostId } = this.#topology;
    // Only the number 0 tells a host about a restart. If it missed that, it would drop new messages as duplicates.
    const isNew = !this.#answered.has(link.hostId);
    const sequence = isNew ? 0 : this.#sequence;
    const frame = pingFrame(hostId, link.number, nowMs, sequence, timed || isNew, this.#compression.kind);
    this.#sendFrame(link, "ping", frame);
  }

  /** Sends the next probe, followed by a ping, if a probe is due. Returns whether it sent one. */
  #probe(link: Link, nowMs: number): boolean {
    const bytes = link.mtu.nextProbe(nowMs, this.#mayConfirmMtu(link, nowMs));
    if (bytes === 0) return false;
    const { hostId } = this.#topology;
    const frame = probeFrame(hostId, link.number, bytes, this.#envelope.plainLimit(bytes));
    for (let i = 0; i < link.mtu.copies; i++) this.#sendFrame(link, "pmtu", frame);
    this.#ping(link, true);
    return true;
  }

  /**
   * A confirmation takes four datagrams, so after a long multicast it would cost four times as much as the message.
   * Among many hosts only the one in turn gets it, and those that seem to lose messages.
   */
  #mayConfirmMtu({ hostId }: Link, nowMs: number): boolean {
    const host = this.#hosts.get(hostId)!;
    return this.#hosts.size <= FEW_HOSTS || host === this.#hostInTurn || host.isBeingChecked(nowMs);
  }

  /** @param kind the counter for this frame; answers to probes are not counted, as in C */
  #sendFrame(link: Link, kind: "ping" | "pong" | "pmtu" | null, frame: Uint8Array): void {
    const bytes = this.#sealed(frame);
    if (kind !== null) count(link.counters.tx[kind], bytes.length);
    const lengths = Uint32Array.of(bytes.length);
    this.#environment.send(link.number, [link.hostId], {
      bytes,
      offsets: new Uint32Array(1),
      lengths,
      count: 1,
    });
  }

  #sealed(frame: Uint8Array): Uint8Array {
    const bytes = new Uint8Array(this.#envelope.sealedLength(frame.length));
    this.#envelope.seal(frame, 0, frame.length, bytes, 0);
    if (this.#envelope.overheadBytes > 0) this.counters.txCrypt.packets++;
    return bytes;
  }

  #linkUp(host: Host, link: Link): void {
    link.up();
    this.#pingConnected(link);
    this.#environment.log("info", `rx: host: ${host.id} link: ${link.number} is up`);
    this.#reroute([host]);
  }

  #linkDown(link: Link): void {
    if (!link.down()) return;
    if (link.failuresMs.push(this.#environment.now()) > FAILURES_KEPT) link.failuresMs.shift();
    this.#environment.log("info", `link: host: ${link.hostId} link: ${link.number} is down`);
    this.#reroute([this.#hosts.get(link.hostId)!]);
  }

  /** Selects the links to these hosts again. @param isNewTopology whether the routes have changed in any case */
  #reroute(hosts: readonly Host[], isNewTopology = false): void {
    const changed = hosts.filter((host) => host.choose(this.#topology.policy));
    for (const host of changed) this.#logActiveLinks(host);
    if (changed.length > 0 || isNewTopology) this.#findRoutes();
    for (const host of changed) if (host.reachable) this.#environment.pathChanged?.(host.id);
  }

  #logActiveLinks(host: Host): void {
    const { policy } = this.#topology;
    const [best] = host.active;
    const { id } = host;
    if (best === undefined) this.#environment.log("warning", `host: host: ${id} has no active links`);
    else if (policy === "passive")
      this.#environment.log(
        "info",
        `host: host: ${id} (passive) best link: ${best.number} (pri: ${best.times.priority})`,
      );
    else this.#environment.log("info", `host: host: ${id} has ${host.active.length} active links`);
  }

  /** Groups the reachable hosts by link, and determines the maximum length of a datagram. */
  #findRoutes(): void {
    const active = [...this.#hosts.values()].flatMap((host) => host.active);
    const numbers = [...new Set(active.map(({ number }) => number))];
    this.#routes = numbers.map((number) => {
      const links = active.filter((link) => link.number === number);
      return { link: number, links, hostIds: links.map(({ hostId }) => hostId) };
    });
    if (active.length > 0) this.#datagramBytes = Math.min(...active.map(({ mtu }) => mtu.passingBytes));
    this.#logMtu();
    const before = this.#reached;
    this.#reached = new Set(active.map(({ hostId }) => hostId));
    for (const id of before) if (!this.#reached.has(id)) this.#environment.reachable(id, false);
    for (const id of this.#reached) if (!before.has(id)) this.#environment.reachable(id, true);
  }

  #logMtu(): void {
    const { dataMtuBytes } = this;
    if (this.#datagramBytes === 0 || dataMtuBytes === this.#loggedMtuBytes) return;
    this.#loggedMtuBytes = dataMtuBytes;
    this.#environment.log("info", `pmtud: Global data MTU changed to: ${dataMtuBytes}`);
  }

  #changeMtu(link: Link, change: () => void): void {
    const before = this.linkMtuBytes(link);
    change();
    const after = this.linkMtuBytes(link);
    if (before === after) return;
    const { hostId, number } = link;
    this.#environment.log(
      "info",
      `pmtud: PMTUD link change for host: ${hostId} link: ${number} from ${before} to ${after}`,
    );
    this.#findRoutes();
  }
}

function checkLength(length: number): void {
  if (length >= 1 && length <= MESSAGE_BYTES_MAX) return;
  throw new RangeError(`a message must be between 1 and ${MESSAGE_BYTES_MAX} bytes long, but is ${length}`);
}

function countCompression(
  counters: KnetCounters["txCompressed"],
  originalBytes: number,
  compressedBytes: number,
  durationMs: number,
): void {
  counters.packets++;
  counters.originalBytes += originalBytes;
  counters.compressedBytes += compressedBytes;
  counters.times.add(durationMs);
}

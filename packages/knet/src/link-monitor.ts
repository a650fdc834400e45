import type { PacketEnvelope } from "@corosync/crypto";
import { RECEIPT_BYTES, type ReplayGuard } from "@corosync/crypto/internal";
import {
  FrameType,
  PING_BYTES,
  PROBE_HEADER_BYTES,
  pingFrame,
  probeFrame,
  type ReceivedFrame,
} from "./frame.ts";
import type { FrameSender, KnetParts } from "./frame-sender.ts";
import type { Host } from "./host.ts";
import type { HostTable } from "./host-table.ts";
import type { KnetEnvironment } from "./knet-environment.ts";
import { count, type Link, TICK_MS } from "./link.ts";
import { PROOF_INTERVAL_MS } from "./path-mtu.ts";
import type { ReplayReport } from "./replay-report.ts";

/** The time in a ping from a connected socket. It marks the answer, which says nothing about the link's own socket. */
const CONNECTED_PING_MS = Number.POSITIVE_INFINITY;
/** With more hosts than this, they take turns in having their path MTU confirmed. */
const FEW_HOSTS = 5;

/** Sends and answers pings and MTU probes, and takes links up and down (spec knet 5, 7). */
export class LinkMonitor {
  readonly #environment: KnetEnvironment;
  readonly #envelope: PacketEnvelope;
  readonly #guard: ReplayGuard;
  readonly #replays: ReplayReport;
  readonly #table: HostTable;
  readonly #sender: FrameSender;
  /** The hosts that have answered a ping of this process, and so know that its message numbers have begun anew. */
  readonly #answered = new Set<number>();
  #tickedMs: number;
  /** The host whose turn it is to have its path MTU confirmed. */
  #hostInTurn: Host | undefined;

  constructor({ environment, envelope, guard, replays, table }: KnetParts, sender: FrameSender) {
    this.#environment = environment;
    this.#envelope = envelope;
    this.#guard = guard;
    this.#replays = replays;
    this.#table = table;
    this.#sender = sender;
    this.#tickedMs = environment.now();
  }

  get #measuresLinks(): boolean {
    return this.#table.topology.measuresLinks ?? true;
  }

  #isOnProbation(link: Link): boolean {
    return this.#measuresLinks && link.isOnProbation;
  }

  /** Pings and probes are answered at once, because other hosts use them to measure the link. */
  take(frame: ReceivedFrame, host: Host, link: Link): void {
    const { rx } = link.counters;
    const nowMs = this.#environment.now();
    const isPing = frame.type === FrameType.Ping || frame.type === FrameType.Pong;
    if (frame.length < (isPing ? PING_BYTES : PROBE_HEADER_BYTES)) return;
    if (!this.#applyReplayProtection(frame, host, link, nowMs)) return;
    link.pings.heard();
    const isProven = frame.label.kind === "labelled" && this.#guard.labels(host.id);
    switch (frame.type) {
      case FrameType.Ping:
        this.#answerPing(frame, link, nowMs);
        if (!frame.timed) host.forcePinged(frame.pingSequence, nowMs);
        else if (isProven) host.provenPinged(link, frame.pingSequence, nowMs);
        else host.pinged(link, frame.pingSequence, nowMs);
        if (frame.pingCompression !== 0) host.compression = frame.pingCompression;
        // A proven restart was reported once, and may since have been followed by a new ring.
        if (host.hasRestarted && !isProven) this.#environment.suspect?.(host.id, "restarted");
        break;
      case FrameType.Pong:
        count(rx.pong, frame.length);
        if (frame.timeMs === CONNECTED_PING_MS) {
          link.connectedPingAnswered();
          break;
        }
        this.#answered.add(host.id);
        // A daemon can restart before its links time out.
        if (host.refuses) excuseSilence(host);
        link.mtu.pingAnswered(frame.timeMs);
        if (link.pongReceived()) this.#environment.oneWay(host.id, link.number, false);
        if (link.answered(frame.timeMs, nowMs) && !this.#isOnProbation(link)) this.linkUp(host, link);
        if (frame.timeMs <= nowMs && Number.isFinite(frame.timeMs)) {
          host.answered(frame.timeMs, nowMs);
          this.#measureDelay(host, link, frame.timeMs, nowMs);
        }
        this.#judgeLinks(host, nowMs);
        if (!link.answers || this.#probe(link, nowMs)) break;
        // Each answer brings the next ping, so that a sound link has its proof before its `pongCount`.
        if (this.#isOnProbation(link) && link.pings.isOpen(nowMs)) this.#ping(link, true, "checked");
        break;
      case FrameType.Probe:
        count(rx.pmtu, frame.length);
        this.#sender.sendControl(
          link,
          null,
          frame.answer(FrameType.ProbeAnswer, this.#table.topology.hostId),
        );
        break;
      case FrameType.ProbeAnswer:
        count(rx.pmtu, frame.length);
        this.#table.changeMtu(link, () => link.mtu.probeAnswered(frame.probeSize, nowMs));
        this.#probe(link, nowMs);
        break;
    }
    if (!host.hasRestarted) this.#environment.heard?.(host.id);
  }

  /**
   * Returns whether the frame passes (spec replay 4). A ping is the challenge, and its pong the answer. Each
   * link has a window of its own, or the messages on a fast link would push the pings of a slow one out of it.
   */
  #applyReplayProtection(frame: ReceivedFrame, host: Host, link: Link, nowMs: number): boolean {
    const guard = this.#guard;
    const lane = 1 + link.number;
    const isPong = frame.type === FrameType.Pong;
    if (isPong) this.#takeProof(frame, host, nowMs);
    const hasReceipt = frame.type === FrameType.Ping && frame.length >= PING_BYTES + RECEIPT_BYTES;
    if (hasReceipt && guard.takeReceipt(frame.label, frame.view, PING_BYTES) === "restored") {
      this.#replays.restored(host.id);
      this.#environment.restored?.();
    }
    const verdict = guard.judge(frame.label, host.id, lane);
    // The challenge goes before the pong, so that its answer arrives before the MTU probe that the pong causes.
    if (verdict === "unproven") this.challenge(link, nowMs);
    if (verdict === "fresh" || !guard.isEnforced)
      return !isPong || guard.isAnswer(host.id, frame.nonce, nowMs);
    // Otherwise two new processes would each wait for the other's answer.
    if (
      frame.type === FrameType.Ping &&
      verdict === "unproven" &&
      guard.takeAnswerAllowance(frame.label, host.id, lane, nowMs)
    )
      this.#answerPing(frame, link, nowMs);
    this.#replays.refused(host.id, verdict, link.address, nowMs);
    return false;
  }

  #takeProof(pong: ReceivedFrame, host: Host, nowMs: number): void {
    const proof = this.#guard.prove(pong.label, host.id, pong.nonce, nowMs);
    if (proof !== null) this.#replays.proven(host.id);
    if (proof !== "replaced") return;
    host.restarted();
    excuseSilence(host);
    if (host.hasRestarted) this.#environment.suspect?.(host.id, "restarted");
  }

  /** Pings a host now, at a limited rate, because a packet came from a process that has not answered a ping. */
  challenge(link: Link, nowMs: number): void {
    if (this.#guard.takeChallengeAllowance(link.hostId, nowMs)) this.#ping(link, true, "checked");
  }

  #answerPing(frame: ReceivedFrame, link: Link, nowMs: number): void {
    const { hostId } = this.#table.topology;
    count(link.counters.rx.ping, frame.length);
    this.#sender.sendControl(link, "pong", frame.answer(FrameType.Pong, hostId));
    if (link.pingReceived(nowMs)) this.#environment.oneWay(link.hostId, link.number, true);
  }

  portUnreachable(number: number, address: string): void {
    const host = [...this.#table.hosts.values()].find(({ links }) => links[number]?.address === address);
    if (host === undefined) return;
    const link = host.links[number]!;
    if (this.#environment.sendConnected !== undefined && !link.acceptsConnected) return;
    const isNews = link.connected && !link.isRefused;
    link.refused();
    if (isNews) {
      if (host.refuses) excuseSilence(host);
      this.#table.reroute([host]);
      // Find out at once whether the other links refuse too, even if the last check has no answer.
      for (const other of host.links) if (other?.connected) this.#check(other);
    }
    if (host.refuses) this.#environment.suspect?.(host.id, "refused");
  }

  tick(): void {
    const nowMs = this.#environment.now();
    const pauseMs = nowMs - this.#tickedMs - TICK_MS;
    this.#tickedMs = nowMs;
    this.#hostInTurn = [...this.#table.hosts.values()][
      Math.floor(nowMs / PROOF_INTERVAL_MS) % this.#table.hosts.size
    ];
    // A change of cipher or hash changes the room that is left for data.
    this.#table.logMtu();
    this.#table.eachLink((link) => {
      // Answers that arrived while the process was paused have not been read yet.
      if (pauseMs > TICK_MS) link.extendTimeouts(pauseMs, nowMs);
      if (link.isLost(nowMs)) this.#linkDown(link);
      const was = link.queue.state === "slow" ? "slow" : "avoided because of its earlier interruption";
      if (link.queue.endHoldDown(nowMs))
        this.#environment.log("notice", `${nameOf(link)} is no longer ${was}`);
      this.#table.changeMtu(link, () => link.mtu.judgeProbe());
      const hasPinged = link.answers && this.#probe(link, nowMs);
      if (hasPinged || !link.isPingDue(nowMs, this.#measuresLinks)) return;
      const isRepeat = link.pings.newestMs !== undefined;
      if (link.connected && (isRepeat || !link.acceptsConnected)) this.#pingConnected(link);
      this.#ping(link, true);
    });
  }

  restartLinkTimeouts(): void {
    const nowMs = this.#environment.now();
    this.#table.eachLink((link) => link.extendTimeouts(Number.POSITIVE_INFINITY, nowMs));
  }

  checkLinks(hostId: number): void {
    const host = this.#table.hosts.get(hostId);
    const nowMs = this.#environment.now();
    if (!host?.takeCheck(nowMs)) return;
    for (const link of host.links) if (link?.pings.isOpen(nowMs)) this.#check(link);
  }

  ping(hostId: number): boolean {
    const host = this.#table.hosts.get(hostId);
    if (host === undefined) return false;
    const nowMs = this.#environment.now();
    for (const link of host.links) if (link?.pings.isOpen(nowMs)) this.#ping(link, true, "checked", nowMs);
    // While a window is closed, the newest ping in it stands in for the requested one.
    return host.takeRequestedAnswer(host.links.flatMap((link) => link?.pings.newestMs ?? []));
  }

  /** Sends an untimed ping on every link. */
  forcePings(): void {
    this.#table.eachLink((link) => this.#ping(link, false));
  }

  #check(link: Link): void {
    if (link.acceptsConnected) this.#pingConnected(link);
    this.#ping(link, true, "checked");
  }

  /** Call it before other packets that may find the port closed, because a host sends only a few ICMP errors. */
  #pingConnected({ hostId, number }: Link): void {
    const { sendConnected } = this.#environment;
    if (sendConnected === undefined) return;
    const frame = pingFrame(
      this.#table.topology.hostId,
      number,
      CONNECTED_PING_MS,
      this.#sender.sequence,
      true,
      this.#sender.compression.kind,
      this.#guard.issueNonce(hostId, this.#environment.now()),
    );
    sendConnected(number, hostId, this.#sender.sealControl(hostId, frame));
  }

  #measureDelay(host: Host, link: Link, sentMs: number, nowMs: number): void {
    const { queue } = link;
    const before = queue.state;
    const others = host.otherLinks(link).map((other) => other.queue);
    queue.answered(sentMs, nowMs, others, link.isAvoided && !link.isLossy);
    link.lastingDelay.answered({ ms: nowMs - sentMs, endMs: nowMs }, queue.isDelayed);
    if (queue.state === before) return;
    const delay = `${Math.round(queue.delayMs)} ms`;
    const text =
      queue.state === "slow"
        ? `is slow: its pings are delayed by ${delay}`
        : `was interrupted for ${delay}, by a burst of traffic or a loss of carrier`;
    this.#environment.log("warning", `${nameOf(link)} ${text}`);
  }

  #judgeLinks(host: Host, nowMs: number): void {
    for (const link of host.links) {
      if (!link?.measureLoss(nowMs)) continue;
      const { isLossy, lossPercent } = link;
      const name = nameOf(link);
      if (isLossy) this.#environment.log("warning", `${name} has lost ${lossPercent} % of its recent pings`);
      else
        this.#environment.log(
          "notice",
          `${name} is no longer lossy: it has lost ${lossPercent} % of its recent pings`,
        );
    }
    if (this.#measuresLinks) host.compareLinks(nowMs);
    this.#table.reroute([host]);
  }

  #ping(
    link: Link,
    timed: boolean,
    record: "pinged" | "checked" = "pinged",
    nowMs = this.#environment.now(),
  ): void {
    link[record](nowMs);
    const { hostId } = this.#table.topology;
    // Only the number 0 tells a host about a restart. If it missed that, it would drop new messages as duplicates.
    const isNew = !this.#answered.has(link.hostId);
    const sequence = isNew ? 0 : this.#sender.sequence;
    // An additional ping has no receipt, so that C gets one of the usual length when it has replaced this project.
    const receipt = timed && record === "pinged" ? this.#guard.receipt(link.hostId) : null;
    const nonce = this.#guard.issueNonce(link.hostId, nowMs);
    const { kind } = this.#sender.compression;
    const frame = pingFrame(hostId, link.number, nowMs, sequence, timed || isNew, kind, nonce, receipt ?? []);
    this.#sender.sendControl(link, "ping", frame);
    if (record === "checked" || !link.queue.isDelayed || !this.#measuresLinks) return;
    // Only a ping at the same moment on another link shows whether the link or a host causes the delay.
    for (const other of this.#table.hosts.get(link.hostId)!.otherLinks(link))
      if (other.pings.isOpen(nowMs)) this.#ping(other, true, "checked", nowMs);
  }

  /** Sends the next probe, followed by a ping, if a probe is due. Returns whether it sent one. */
  #probe(link: Link, nowMs: number): boolean {
    let bytes = 0;
    // A search begins with the MTU of the route, which may have shrunk.
    this.#table.changeMtu(link, () => {
      bytes = link.mtu.nextProbe(nowMs, this.#measuresLinks && this.#mayConfirmMtu(link, nowMs));
    });
    if (bytes === 0) return false;
    const { hostId } = this.#table.topology;
    const frame = probeFrame(hostId, link.number, bytes, this.#envelope.plainLimit(bytes));
    if (link.acceptsConnected) this.#pingConnected(link);
    for (let i = 0; i < link.mtu.copies; i++) this.#sender.sendControl(link, "pmtu", frame);
    this.#ping(link, true);
    return true;
  }

  /**
   * A confirmation takes at least four datagrams, so after a long multicast it would cost far more than the message.
   * Among many hosts only the one in turn gets it, and those that seem to lose messages.
   */
  #mayConfirmMtu({ hostId }: Link, nowMs: number): boolean {
    const host = this.#table.hosts.get(hostId)!;
    return this.#table.hosts.size <= FEW_HOSTS || host === this.#hostInTurn || host.isBeingChecked(nowMs);
  }

  linkUp(host: Host, link: Link): void {
    link.up();
    this.#pingConnected(link);
    this.#environment.log("info", `rx: host: ${host.id} link: ${link.number} is up`);
    this.#table.reroute([host]);
  }

  #linkDown(link: Link): void {
    if (!link.down(this.#environment.now())) return;
    this.#environment.log("info", `${nameOf(link)} is down`);
    this.#table.reroute([this.#table.hosts.get(link.hostId)!]);
  }
}

function nameOf({ hostId, number }: Link): string {
  return `link: host: ${hostId} link: ${number}`;
}

function excuseSilence(host: Host): void {
  for (const link of host.links) link?.excuseSilence();
}

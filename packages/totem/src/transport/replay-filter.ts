import { ByteSpan } from "@corosync/codec";
import type { FillRandom, PacketEnvelope } from "@corosync/crypto";
import {
  ALL_RECEIVERS,
  MESSAGE_LANE,
  type ReceivedLabel,
  ReplayGuard,
  type Verdict,
} from "@corosync/crypto/internal";
import { ReplayReport } from "@corosync/knet/internal";
import type { LogLevel } from "@corosync/support";
import {
  OVERLOAD_ADVICE,
  oneWayText,
  repairedText,
  sendRefusalText,
  UNHEARD_ADVICE,
} from "../ring/path-warnings.ts";
import {
  type Challenge,
  decodeReplayControl,
  encodeReplayControl,
  NO_RECEIPT,
  type ReplayControl,
} from "../wire/challenge.ts";
import { checkHeader, introduces, isHeaderFault, NODE_ID_AT, PacketType, TYPE_AT } from "../wire/header.ts";
import { joinSender } from "../wire/join.ts";
import { isAnnouncement } from "../wire/out-of-band.ts";
import type { Peer } from "./udp-options.ts";

/** For how long a join is sent again to a node that has refused it for lack of proof. */
const JOIN_REPEAT_MS = 500;
/** A link is one-way after this many unanswered challenges in a row, which takes at least a second. */
const ONE_WAY_CHALLENGES = 10;
/** A node whose packets have caused no challenge for this long is silent, and no longer has a one-way link. */
const SILENT_MS = 5000;

/** The lane in which unproven packets that introduce a node are counted. */
const INTRODUCTION_LANE = 1;

/** What the filter needs of its transport. */
interface FilterHost {
  readonly nodeId: number;
  readonly envelope: PacketEnvelope;
  readonly fillRandom: FillRandom;
  /** Milliseconds of a monotonic clock. */
  now(): number;
  /** The members that have an address. */
  peers(): readonly Peer[];
  /** Sends a sealed packet to a node, if that is possible. */
  send(nodeId: number, sealed: Uint8Array): void;
  /** As `Transport.sendError`. */
  sendError?(nodeId: number): string | null;
  /** As `TransportReceiver.isOverloaded`. */
  isOverloaded?(): boolean | undefined;
  /** Whether `send` reaches all nodes. */
  readonly sendsToAll: boolean;
  /** Called when a new process has replaced that of a node. */
  restarted(nodeId: number): void;
  /** Called when a node proves that this machine was restored from a snapshot. */
  restored(): void;
  log(level: LogLevel, text: string): void;
}

/** Replay protection on udpu and udp, which have no pings: it sends and answers the challenges (spec replay 5). */
export class ReplayFilter {
  /** Seals and opens all packets. */
  readonly guard: ReplayGuard;
  readonly report: ReplayReport;
  readonly #host: FilterHost;
  /** The challenges that each node has left unanswered since its last fresh packet. */
  readonly #unanswered = new Map<number, { count: number; lastMs: number }>();
  #lastJoin: { readonly packet: Uint8Array; readonly sentMs: number } | null = null;

  constructor(host: FilterHost) {
    const { nodeId, envelope, fillRandom } = host;
    this.#host = host;
    this.report = new ReplayReport(host.log);
    const isPeer = (id: number) => host.peers().some((peer) => peer.nodeId === id);
    this.guard = new ReplayGuard({ nodeId, envelope, fillRandom, isPeer });
  }

  /** Records a control packet that goes to all members. It must not be modified afterwards. */
  multicasts(packet: Uint8Array): void {
    if (packet[TYPE_AT] === PacketType.join) this.#lastJoin = { packet, sentMs: this.#host.now() };
  }

  /** Whether a node's packets arrive while it answers no challenge. */
  isOneWay(nodeId: number): boolean {
    const { count = 0, lastMs = 0 } = this.#unanswered.get(nodeId) ?? {};
    return count >= ONE_WAY_CHALLENGES && this.#host.now() - lastMs < SILENT_MS;
  }

  /** Records a packet that the guard has opened, challenges or answers its sender, and says what to do with it. */
  judge(packet: ByteSpan, label: ReceivedLabel, from: string): "pass" | "drop" {
    const { guard } = this;
    const type = checkHeader(packet.view, packet.offset, packet.length);
    // The ring does nothing with such a packet but report it.
    if (isHeaderFault(type)) return "pass";
    const sender = this.#senderOf(packet, label, type, from);
    // Another process that uses this node's id is passed on, so that the driver can warn of it.
    if (sender === this.#host.nodeId)
      return !guard.isOwn(label) && introduces(packet, sender) ? "pass" : "drop";
    const control = type === PacketType.holdCancel ? decodeReplayControl(packet) : null;
    // Over multicast, this node also gets the challenges and answers that other nodes send to each other.
    if (control !== null && guard.isMisdirected(label) && this.#host.sendsToAll) return "drop";
    if (control?.kind === "answer" && label.kind === "labelled")
      this.#takeProof(label, sender, control.nonce);
    const verdict = guard.judge(label, sender, MESSAGE_LANE);
    if (control?.kind === "challenge" && verdict !== "misdirected")
      this.#answer(label, sender, from, control, verdict);
    if (verdict === "fresh") {
      if (this.#unanswered.size > 0) this.#heard(sender);
    } else if (verdict !== "misdirected" && guard.takeChallengeAllowance(sender, this.#host.now())) {
      // Any member may retransmit a mcast, so its address says nothing about the node that it names.
      this.#challenge(sender, type === PacketType.mcast ? null : from);
      // A packet that has arrived before is no sign that its sender is still running.
      if (verdict === "unproven") this.#countUnanswered(label, sender);
    }
    if (verdict === "fresh" || !guard.isEnforced) return control === null ? "pass" : "drop";
    const isIntroduction = verdict === "unproven" && this.#introduces(packet, type, sender, from);
    if (isIntroduction && guard.takeIfLatest(label, sender, INTRODUCTION_LANE)) return "pass";
    this.report.refused(sender, verdict, from, this.#host.now());
    return "drop";
  }

  /**
   * Whether to accept an unproven packet, once, because it tells where to send the challenge: an announcement of an
   * embedded node, or a join from an unlisted node and address, which udpu lets in only without `block_unlisted_ips`.
   */
  #introduces(packet: ByteSpan, type: PacketType, sender: number, from: string): boolean {
    const isStranger =
      type === PacketType.join &&
      !this.#host.sendsToAll &&
      !this.#host.peers().some(({ nodeId, address }) => nodeId === sender || address === from);
    return isStranger || isAnnouncement(packet);
  }

  /**
   * The members to send to in order to reach a node. Without a nodelist, the ids of the addresses are guessed or out of
   * date until a join is accepted. The listed address is always used too, because `from` may be forged.
   */
  #membersFor(nodeId: number, from: string | null): readonly number[] {
    const [only, ...others] = this.#host.peers().filter(({ address }) => address === from);
    if (this.#host.sendsToAll || only === undefined || others.length > 0) return [nodeId];
    return only.nodeId === nodeId || only.nodeId === this.#host.nodeId ? [nodeId] : [nodeId, only.nodeId];
  }

  /** The node that has sealed a packet. A leave message has no id in its header, and a mcast that of its originator. */
  #senderOf(packet: ByteSpan, label: ReceivedLabel, type: PacketType, from: string): number {
    const { guard } = this;
    const systemFrom = type === PacketType.join ? joinSender(packet) : null;
    const named = systemFrom ?? packet.u32(NODE_ID_AT);
    if (label.kind === "labelled") return guard.senderOr(label, named);
    if (type !== PacketType.mcast) return named;
    for (const { nodeId, address } of this.#host.peers())
      if (address === from && nodeId !== this.#host.nodeId && !guard.labels(nodeId)) return nodeId;
    return named;
  }

  #takeProof(label: ReceivedLabel, sender: number, nonce: Uint8Array): void {
    const proof = this.guard.prove(label, sender, nonce, this.#host.now());
    if (proof !== null) this.report.proven(sender);
    if (proof === "replaced") this.#host.restarted(sender);
  }

  /** Answers a challenge, and repeats this node's last join if the challenger must have refused it. */
  #answer(label: ReceivedLabel, sender: number, from: string, challenge: Challenge, verdict: Verdict): void {
    const nowMs = this.#host.now();
    const receipt = this.guard.takeReceipt(label, new ByteSpan(challenge.receipt).view, 0);
    if (receipt === "restored") {
      this.report.restored(sender);
      this.#host.restored();
    }
    if (verdict !== "fresh" && !this.guard.takeAnswerAllowance(label, sender, MESSAGE_LANE, nowMs)) return;
    this.#sendControl(sender, from, { kind: "answer", nonce: challenge.nonce });
    // The challenger has refused the join, and a node that is alone would send its next packet only after `merge`.
    const join = this.#lastJoin;
    const isUnknownThere = receipt !== "current" && (verdict === "fresh" || verdict === "unproven");
    if (isUnknownThere && join !== null && nowMs - join.sentMs < JOIN_REPEAT_MS)
      this.#send(sender, from, join.packet, ALL_RECEIVERS);
  }

  #challenge(nodeId: number, from: string | null): void {
    const { guard } = this;
    const nonce = guard.issueNonce(nodeId, this.#host.now());
    this.#sendControl(nodeId, from, {
      kind: "challenge",
      nonce,
      receipt: guard.receipt(nodeId) ?? NO_RECEIPT,
    });
  }

  /** Counts a challenge that a packet has caused, and logs when too many have had no answer. */
  #countUnanswered(label: ReceivedLabel, nodeId: number): void {
    const port = this.#host.peers().find((peer) => peer.nodeId === nodeId)?.port;
    if (port === undefined) return;
    const nowMs = this.#host.now();
    const before = this.#unanswered.get(nodeId);
    const count = before !== undefined && nowMs - before.lastMs < SILENT_MS ? before.count + 1 : 1;
    this.#unanswered.set(nodeId, { count, lastMs: nowMs });
    if (count !== ONE_WAY_CHALLENGES) return;
    const others = this.#host.peers().filter((peer) => peer.nodeId !== this.#host.nodeId);
    let advice = `Check that UDP port ${port} is open there, and that node ${nodeId} has this node in its nodelist.`;
    if (this.#host.isOverloaded?.()) advice = OVERLOAD_ADVICE;
    else if (others.length > 1 && others.every((peer) => this.#unanswered.has(peer.nodeId)))
      advice = `${UNHEARD_ADVICE} Then check that the other nodes have this node in their nodelists.`;
    this.#host.log(
      "warning",
      label.kind === "labelled"
        ? (sendRefusalText(nodeId, this.#host.sendError?.(nodeId)) ?? oneWayText(nodeId, advice))
        : `Node ${nodeId} is kept out of the ring: its packets no longer have replay protection, and it is not answering challenges. Either old packets of node ${nodeId} are being replayed, or that node now runs C Corosync. This daemon accepts a change to C Corosync only after this daemon has been restarted.`,
    );
  }

  #heard(nodeId: number): void {
    if (this.isOneWay(nodeId)) this.#host.log("notice", repairedText(nodeId));
    this.#unanswered.delete(nodeId);
  }

  #sendControl(nodeId: number, from: string | null, control: ReplayControl): void {
    this.#send(nodeId, from, encodeReplayControl(this.#host.nodeId, control), nodeId);
  }

  #send(nodeId: number, from: string | null, packet: Uint8Array, receiver: number): void {
    const sealed = new Uint8Array(this.guard.sealedLength(packet.length));
    this.guard.seal(packet, 0, packet.length, sealed, 0, receiver);
    for (const member of this.#membersFor(nodeId, from)) this.#host.send(member, sealed);
  }
}

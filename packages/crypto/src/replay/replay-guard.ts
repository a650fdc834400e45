import type { FillRandom } from "../authkey.ts";
import type { PacketEnvelope, PacketLabel } from "../envelope/packet-envelope.ts";
import { getUint48, setUint48 } from "../uint48.ts";
import { GuardedPeer, type Proof } from "./guarded-peer.ts";
import type { ReceivedLabel } from "./received-label.ts";

/** The receiver in the label of a multicast. */
export const ALL_RECEIVERS = 0;
/** A receipt is an index and a counter. */
export const RECEIPT_BYTES = 12;

/** No label has this receiver. An envelope leaves it in place if a packet is not encrypted. */
const NO_LABEL = -1;
const INDEX_BYTES = 6;
const COUNTER_LIMIT = 2 ** 48;
/** At this many peers, those that are not configured are forgotten. Only holders of the key can add one. */
const PEERS_MAX = 1024;

/**
 * Whether to accept a packet. Only a "fresh" one may have any effect, apart from challenges and their answers.
 * - "unproven": its process has not answered a challenge, has been replaced, or has to answer again
 * - "repeated": its counter was seen, or is too old to tell
 * - "overtaken": it was sealed before the proof of its process, or before the last `dropOvertaken`
 * - "misdirected": it was sealed for another node
 */
export type Verdict = "fresh" | "unproven" | "repeated" | "overtaken" | "misdirected";

/** What a guard needs of its node. */
export interface GuardHost {
  readonly nodeId: number;
  readonly envelope: PacketEnvelope;
  readonly fillRandom: FillRandom;
  /** Whether another node with this id is configured. */
  isPeer(nodeId: number): boolean;
}

/**
 * Replay protection after RFC 8967 and RFC 9467 (spec replay). It seals and opens the packets of one node, and judges
 * them by their labels. The transport carries the challenges and answers.
 *
 * Each process draws a random index, and counts the packets that it seals. A peer's index is accepted only when the peer
 * has answered a challenge, by repeating a nonce that was drawn after its previous index was accepted. The answer is
 * therefore newer than every packet of that peer that this node has accepted, even before a restart of either. Only
 * counters from that of the answer on are accepted, each once, so no packet is accepted twice.
 *
 * No honest node is kept out, because every refusal ends after one round trip: challenges are answered without proof,
 * an answer replaces whatever was known, and the receipt in a challenge tells a process if it is repeating its counters.
 */
export class ReplayGuard {
  readonly #host: GuardHost;
  readonly #peers = new Map<number, GuardedPeer>();
  readonly #own: PacketLabel = { receiver: ALL_RECEIVERS, index: 0, counter: 0 };

  constructor(host: GuardHost) {
    this.#host = host;
    this.#drawIndex();
  }

  #drawIndex(): void {
    const bytes = new Uint8Array(INDEX_BYTES);
    this.#host.fillRandom(bytes);
    this.#own.index = getUint48(new DataView(bytes.buffer), 0);
    this.#own.counter = 0;
  }

  sealedLength(plainLength: number): number {
    return this.#host.envelope.sealedLength(plainLength);
  }

  /** Seals as `PacketEnvelope.seal` does, for one node or for `ALL_RECEIVERS`. */
  seal(
    plain: Uint8Array,
    offset: number,
    length: number,
    out: Uint8Array,
    outOffset: number,
    receiver: number,
  ): number {
    const label = this.#own;
    if (label.counter === COUNTER_LIMIT - 1) this.#drawIndex();
    label.receiver = receiver;
    label.counter++;
    return this.#host.envelope.seal(plain, offset, length, out, outOffset, label);
  }

  /** Opens as `PacketEnvelope.open` does, and fills in `label`, which is meaningless if the packet does not open. */
  open(
    packet: Uint8Array,
    offset: number,
    length: number,
    out: Uint8Array,
    outOffset: number,
    label: ReceivedLabel,
  ): number {
    label.receiver = NO_LABEL;
    const opened = this.#host.envelope.open(packet, offset, length, out, outOffset, label);
    const { receiver } = label;
    // A random IV names one of these receivers about once in 2^32 packets for each. That packet is lost.
    if (receiver === ALL_RECEIVERS || receiver === this.#host.nodeId || this.#host.isPeer(receiver)) {
      label.kind = "labelled";
    } else {
      label.kind = receiver === NO_LABEL ? "unencrypted" : "unlabelled";
      label.receiver = label.index = label.counter = 0;
    }
    return opened;
  }

  /**
   * Whether the transport has to drop the packets that are not "fresh". It need not while the envelope also opens
   * unencrypted ones, which anybody can forge. `judge` gives its verdicts either way.
   */
  get isEnforced(): boolean {
    return this.#host.envelope.carriesLabels === true;
  }

  /** Whether this process has sealed a packet. */
  isOwn({ kind, index }: ReceivedLabel): boolean {
    return kind === "labelled" && index === this.#own.index;
  }

  /** Whether a packet was sealed for another node. */
  isMisdirected({ receiver }: ReceivedLabel): boolean {
    return receiver !== ALL_RECEIVERS && receiver !== this.#host.nodeId;
  }

  /** The node whose proven process has sealed a packet, or `likelyId` if there is none. */
  senderOr({ kind, index }: ReceivedLabel, likelyId: number): number {
    if (kind !== "labelled" || this.#peers.get(likelyId)?.proven?.index === index) return likelyId;
    for (const [nodeId, peer] of this.#peers) if (peer.proven?.index === index) return nodeId;
    return likelyId;
  }

  /** Whether a node has proven that it labels its packets. Unlike `isProven`, this does not depend on `isEnforced`. */
  labels(nodeId: number): boolean {
    return (this.#peers.get(nodeId)?.proven ?? null) !== null;
  }

  /** Whether only packets of the proven process of a node are accepted. */
  isProven(nodeId: number): boolean {
    return this.isEnforced && this.labels(nodeId);
  }

  /**
   * Judges and records a packet. Call it once for each, because a second call finds it "repeated". Pass an answer to
   * `prove` first.
   * @param lane packets of different lanes may overtake each other by any number
   */
  judge(label: ReceivedLabel, sender: number, lane: number): Verdict {
    if (label.kind === "unencrypted") return "fresh";
    return this.isMisdirected(label) ? "misdirected" : this.#peer(sender).take(label, lane);
  }

  /** Refuses from now on the messages that have not arrived although a later packet of their sender has. */
  dropOvertaken(): void {
    for (const peer of this.#peers.values()) peer.dropOvertaken();
  }

  /** Makes all nodes but these answer a new challenge, because their packets may have been withheld. */
  doubtOthers(nodeIds: readonly number[]): void {
    for (const [nodeId, peer] of this.#peers) if (!nodeIds.includes(nodeId)) peer.doubt();
  }

  /** Records a packet that was judged "unproven". Returns whether it is later than all of its process on this lane. */
  takeIfLatest(label: ReceivedLabel, sender: number, lane: number): boolean {
    return this.#peer(sender).takeIfLatest(label, lane);
  }

  /** Limits the rate of the challenges that refused packets cause. Send one if it returns true. */
  takeChallengeAllowance(nodeId: number, nowMs: number): boolean {
    return this.#peer(nodeId).takeChallengeAllowance(nowMs);
  }

  /** Returns the `NONCE_BYTES` that a challenge carries and its answer repeats. Do not modify them. */
  issueNonce(nodeId: number, nowMs: number): Uint8Array {
    return this.#peer(nodeId).issueNonce(nowMs);
  }

  /** Limits the rate of the answers to challenges that were judged "unproven". Send one if it returns true. */
  takeAnswerAllowance(label: ReceivedLabel, sender: number, lane: number, nowMs: number): boolean {
    return this.#peer(sender).takeAnswerAllowance(label, lane, nowMs);
  }

  /** Takes an answer as proof of its process, if it is one. Only then can the answer itself be judged "fresh". */
  prove(label: ReceivedLabel, sender: number, nonce: Uint8Array, nowMs: number): Proof | null {
    if (label.kind === "unencrypted" || this.isMisdirected(label)) return null;
    return this.#peer(sender).prove(label, nonce, nowMs);
  }

  /** Whether an answer belongs to a recent challenge of this process. */
  isAnswer(sender: number, nonce: Uint8Array, nowMs: number): boolean {
    return this.#peers.get(sender)?.isAnswer(nonce, nowMs) ?? false;
  }

  /** The `RECEIPT_BYTES` that tell a node the highest counter that came from it, or null unless it labels its packets. */
  receipt(nodeId: number): Uint8Array | null {
    const proven = this.#peers.get(nodeId)?.proven ?? null;
    if (proven === null) return null;
    const view = new DataView(new ArrayBuffer(RECEIPT_BYTES));
    setUint48(view, 0, proven.index);
    setUint48(view, INDEX_BYTES, proven.highestCounter);
    return new Uint8Array(view.buffer);
  }

  /**
   * Takes the receipt in a challenge, whatever its verdict: an old receipt is as true as a new one. If it names
   * a packet that this process has not sealed yet, the machine was restored from a snapshot, and a new index is drawn.
   * @returns "other" if the receipt is not about this process, "restored" if a new index was drawn, or else "current"
   */
  takeReceipt(label: ReceivedLabel, view: DataView, at: number): "other" | "current" | "restored" {
    if (label.kind !== "labelled" || getUint48(view, at) !== this.#own.index) return "other";
    if (getUint48(view, at + INDEX_BYTES) <= this.#own.counter) return "current";
    this.#drawIndex();
    // The windows and nonces are those of the snapshot, too.
    this.doubtOthers([]);
    return "restored";
  }

  #peer(nodeId: number): GuardedPeer {
    const known = this.#peers.get(nodeId);
    if (known !== undefined) return known;
    if (this.#peers.size >= PEERS_MAX)
      for (const id of this.#peers.keys()) if (!this.#host.isPeer(id)) this.#peers.delete(id);
    const peer = new GuardedPeer(this.#host.fillRandom);
    this.#peers.set(nodeId, peer);
    return peer;
  }
}

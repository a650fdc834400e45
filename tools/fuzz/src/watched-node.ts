import type { LogLevel, PacketBatch, TotemSettings } from "@corosync/totem";
import { OWN, VirtualNetwork, VirtualNode } from "@corosync/totem/testing";
import { wire } from "./internals.ts";
import { check } from "./target.ts";

const CONFIGURED = [1, 2, 3];

/** The timeouts are short, so that a ring forms in few events, but keep their usual proportions. */
const SETTINGS: TotemSettings = {
  tokenTimeoutMs: 300,
  joinMs: 50,
  consensusMs: 360,
  mergeMs: 100,
  seqnoUnchangedConst: 4,
  failRecvConst: 50,
  // A small MTU forces fragmentation and keeps a node's memory use low.
  netMtuBytes: 600,
};

/** The most packets that one input may cause, allowing for a full window and all retransmissions. */
const SENT_AT_ONCE_MAX = 200;

/** The longest that a ring may take to form: joins, consensus and a token timeout, twice over. */
const FORMING_MS_MAX = 20_000;
const EVENTS_MAX = 20_000;

/** Creates a network with long delays, so that virtual time advances with few packets. */
export function slowNetwork(): VirtualNetwork {
  const network = new VirtualNetwork();
  network.delayMs = 0.5;
  network.ownDelayMs = 0.25;
  return network;
}

/** The sequences of the last token that a node sent. */
export interface TokenPosition {
  seq: number;
  tokenSeq: number;
  aru: number;
}

/** A node that throws when it breaks an invariant. */
export class WatchedNode extends VirtualNode {
  readonly position: TokenPosition = { seq: 0, tokenSeq: 0, aru: 0 };
  #sentAtOnce = 0;

  constructor(network: VirtualNetwork, nodeId: number) {
    super(network, nodeId, CONFIGURED, SETTINGS);
  }

  /** Handles a packet or timer, and checks that the output is bounded and that dropped packets are counted. */
  input(run: () => void): void {
    this.#sentAtOnce = 0;
    run();
    const { malformed_rx: counted } = this.totem.counters;
    check(
      counted === this.refused.length,
      `counts ${counted} malformed packets, but reports ${this.refused.length}`,
    );
  }

  override receive(packet: Uint8Array, from: string): void {
    this.input(() => super.receive(packet, from));
  }

  override wake(): void {
    this.input(() => super.wake());
  }

  override multicast(batch: PacketBatch): void {
    this.#sends(batch.count);
    super.multicast(batch);
  }

  override multicastControl(packet: Uint8Array): void {
    this.#sends(1);
    super.multicastControl(packet);
  }

  override sendToken(target: number, token: Uint8Array, length: number): boolean {
    this.#sends(1);
    const isSent = super.sendToken(target, token, length);
    if (isSent) this.#noteToken(token.slice(0, length));
    return isSent;
  }

  /** A forged join may name any node. */
  override isListed(): boolean {
    return true;
  }

  override wakeAt(deadlineMs: number): void {
    check(!Number.isNaN(deadlineMs), "sets a timer to NaN");
    super.wakeAt(deadlineMs);
  }

  override persistRingSequence(sequence: number): void {
    check(Number.isSafeInteger(sequence), `ring sequence ${sequence} is stored`);
    check(sequence > this.storedSequence, `ring sequence ${sequence} follows ${this.storedSequence}`);
    super.persistRingSequence(sequence);
  }

  override log(level: LogLevel, text: string): void {
    check(!/undefined|NaN/.test(text), `logs "${text}"`);
    super.log(level, text);
  }

  override malformed(from: string, reason: string): void {
    super.malformed(from, reason);
    // A forged token can overtake the node's own token, which is then rightly refused as old.
    const overtaken = /^orf_token\.seq: \d+ is below /.test(reason);
    check(from !== OWN || overtaken, `refuses a packet of its own: ${reason}`);
    check(from.length > 0, `reports an error without its sender: ${reason}`);
    check(
      /^(message|orf_token|mcast|memb_\w+|token_hold_cancel|liveness_probe|stability_probe|totempg)[ .:]/.test(
        reason,
      ) && !/undefined|NaN/.test(reason),
      `reports an error with the malformed text "${reason}"`,
    );
  }

  #sends(packets: number): void {
    this.#sentAtOnce += packets;
    check(this.#sentAtOnce <= SENT_AT_ONCE_MAX, `sends more than ${SENT_AT_ONCE_MAX} packets at once`);
  }

  #noteToken(packet: Uint8Array): void {
    const view = new DataView(packet.buffer);
    if (wire.header.checkHeader(view, 0, packet.length) !== 0) return;
    const fault = wire.orfToken.orfTokenFault(view, 0, packet.length);
    check(fault === null, `sends a token that is malformed: ${fault}`);
    this.position.seq = view.getUint32(13, true);
    this.position.tokenSeq = view.getUint32(17, true);
    this.position.aru = view.getUint32(21, true);
  }
}

/** Runs until `condition` holds. @throws when that takes too much time or too many events */
export function reach(network: VirtualNetwork, condition: () => boolean, what: string): void {
  const last = network.events + EVENTS_MAX;
  const isReached = (): boolean => {
    check(network.events < last, `${what}: not reached after ${EVENTS_MAX} events`);
    return condition();
  };
  network.runUntil(isReached, FORMING_MS_MAX, what);
}

import { authkeyFromBytes, createEnvelope, type PacketEnvelope } from "@corosync/crypto";
import { BARE_ENVELOPE } from "@corosync/crypto/internal";
import { KnetCore } from "@corosync/knet";
import { createCompression, type Datagrams, TICK_MS } from "@corosync/knet/internal";
import { check, type InputField, type Target } from "../target.ts";

const STEPS_MAX = 64;
const HOSTS = [1, 2, 3];
const LINKS = [0, 1];
const MESSAGE_BYTES_MAX = 65_536;
/** The most datagrams that one received datagram may cause: a reply, a ping, and another probe with its ping. */
const ANSWERS_MAX = 4;

const addressOf = (hostId: number, link: number): string => `10.0.${link}.${hostId}`;

const sealed = createEnvelope({
  cipher: "aes128",
  hash: "sha1",
  key: authkeyFromBytes(new Uint8Array(128).fill(3), "fuzz"),
  fillRandom: (bytes) => bytes.fill(7),
  format: "knet",
})!;

/** Host 1. The input supplies everything that hosts 2 and 3 send to it. */
class Receiver {
  nowMs = 1000;
  sends = 0;
  readonly core: KnetCore;

  constructor(envelope: PacketEnvelope) {
    const times = { priority: 1, pingIntervalMs: 250, pongTimeoutMs: 500, pongCount: 2, latencySamples: 8 };
    const compression = createCompression({ model: "none", level: 0, thresholdBytes: 0 });
    this.core = new KnetCore(
      {
        hostId: 1,
        hosts: HOSTS.map((hostId) => ({ hostId, addresses: LINKS.map((link) => addressOf(hostId, link)) })),
        links: LINKS.map(() => times),
        policy: "passive",
        mtuBytes: 0,
        mtuSearchIntervalMs: 30_000,
      },
      envelope,
      compression,
      {
        now: () => this.nowMs,
        // Every nonce is zero, so that an input can answer a challenge.
        fillRandom: () => undefined,
        send: (link, hostIds, datagrams) => this.#sent(link, hostIds, datagrams),
        deliver: ({ offset, length, bytes }, hostId) => {
          check(hostId === 2 || hostId === 3, `delivers a message of host ${hostId}`);
          check(length > 0 && length <= MESSAGE_BYTES_MAX, `delivers ${length} bytes`);
          check(offset >= 0 && offset + length <= bytes.length, "delivers bytes outside of its buffer");
        },
        reachable: () => undefined,
        oneWay: () => undefined,
        log: (_level, text) => check(text.length < 1000, "logs a line of 1000 characters or more"),
      },
    );
  }

  #sent(link: number, hostIds: readonly number[], { bytes, offsets, lengths, count }: Datagrams): boolean {
    check(LINKS.includes(link) && !hostIds.includes(1), `sends to ${hostIds.join(" ")} on link ${link}`);
    for (let i = 0; i < count; i++)
      check(
        offsets[i]! + lengths[i]! <= bytes.length && lengths[i]! <= 1472,
        "sends a datagram that exceeds its buffer or the MTU",
      );
    this.sends += count * hostIds.length;
    return false;
  }
}

/** Iterates over the steps: a byte for sender and link, a length (u16) and a frame. An empty frame lets time pass. */
function forSteps(input: Uint8Array, each: (sender: number, at: number, length: number) => void): void {
  for (let at = 1, n = 0; at + 3 <= input.length && n < STEPS_MAX; n++) {
    const length = Math.min(input[at + 1]! | (input[at + 2]! << 8), input.length - at - 3);
    each(input[at]!, at + 3, length);
    at += 3 + length;
  }
}

/** Treats each byte of a frame's header as a field: type, host, link, sequence, fragments and so on. */
function fieldsOf(input: Uint8Array): InputField[] {
  const fields: InputField[] = [];
  forSteps(input, (_sender, at, length) => {
    for (let field = 0; field < Math.min(length, 26); field++) fields.push({ at: at + field, bytes: 1 });
  });
  return fields;
}

type Step = readonly [sender: number, frame: readonly number[]];

function input(mode: number, ...steps: readonly Step[]): Uint8Array {
  return Uint8Array.from([
    mode,
    ...steps.flatMap(([sender, frame]) => [sender, frame.length & 0xff, frame.length >> 8, ...frame]),
  ]);
}

/** A frame of host 2 (spec knet 2). */
const data = (sequence: number, fragments: number, fragment: number, bytes: number): number[] => [
  ...[1, 0, 0, 2, 0, 0, sequence >> 8, sequence & 0xff, 0, 0, 1, fragments, fragment, 0],
  ...new Array<number>(bytes).fill(0x6d),
];
/** A ping, or the answer to one that left at 1000 ms. */
const ping = (type: number, sequence: number, timed: number): number[] => [
  ...[1, type, 0, 2, 0, 0, 0, 0x40, 0x8f, 0x40, 0, 0, 0, 0, 0, ...new Array<number>(8).fill(0)],
  ...[sequence >> 8, sequence & 0xff, timed],
];
const probe = (type: number, size: number): number[] => [1, type, 0, 2, 0, 0, 0, size >> 8, size & 0xff];

const TIME: Step = [1, []];
/** The first tick sends a ping, and three answers bring the link up. */
const UP: readonly Step[] = [
  TIME,
  [0, ping(0x81, 0, 1)],
  [0, ping(0x82, 0, 1)],
  [0, ping(0x82, 0, 1)],
  [0, ping(0x82, 0, 1)],
];

/**
 * Fuzzes a knet host with frames from two others. The first byte selects how they arrive: without encryption, sealed
 * with the right key, or unsealed at a host that expects them sealed.
 */
export const knetTarget: Target = {
  name: "knet",
  covers: ["packages/knet/dist/"],
  seeds: [0, 1, 2].flatMap((mode) => [
    input(
      mode,
      ...UP,
      [0, data(1, 1, 0, 40)],
      [0, data(2, 3, 3, 10)],
      [0, data(2, 3, 1, 50)],
      [0, data(2, 3, 2, 50)],
    ),
    input(mode, ...UP, [0, probe(0x83, 1472)], [0, probe(0x84, 1472)], TIME, TIME, TIME, [
      0,
      data(7, 2, 1, 9),
    ]),
    input(
      mode,
      ...UP,
      [0, data(9000, 1, 0, 5)],
      [0, ping(0x81, 8191, 0)],
      [0, ping(0x81, 0, 1)],
      [0, data(1, 1, 0, 5)],
    ),
  ]),
  values: [0, 1, 2, 3, 31, 32, 33, 0x81, 0x82, 0x83, 0x84, 254, 255],
  fields: fieldsOf,
  run: (bytes) => {
    const mode = (bytes[0] ?? 0) % 3;
    const receiver = new Receiver(mode === 0 ? BARE_ENVELOPE : sealed);
    const packet = new Uint8Array(2 * MESSAGE_BYTES_MAX);
    forSteps(bytes, (sender, at, length) => {
      if (length === 0) {
        for (let tick = 0; tick < sender % 16; tick++) {
          receiver.nowMs += TICK_MS;
          receiver.core.tick();
        }
        return;
      }
      const before = receiver.sends;
      const from = addressOf(2 + ((sender >> 1) & 1), sender & 1);
      if (mode === 1) {
        const sealedBytes = sealed.seal(bytes, at, length, packet, 0);
        receiver.core.receive(packet, 0, sealedBytes, from);
      } else receiver.core.receive(bytes, at, length, from);
      check(receiver.sends - before <= ANSWERS_MAX, `answers with ${receiver.sends - before} datagrams`);
      if (mode === 2) check(receiver.sends === before, "replies to an unsealed packet");
    });
    // Whatever came before, messages can still be sent: of any length, to all that can be reached.
    receiver.core.multicast(bytes.length === 0 ? new Uint8Array(1) : bytes);
    receiver.core.multicast(new Uint8Array(MESSAGE_BYTES_MAX));
  },
};

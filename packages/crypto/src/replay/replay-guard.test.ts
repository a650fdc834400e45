import { createDecipheriv, hkdfSync } from "node:crypto";
import { describe, expect, it } from "vitest";
import { Authkey } from "../authkey.ts";
import { CRYPTO_LIBRARIES } from "../envelope/crypto-library.ts";
import { createEnvelope } from "../envelope/openssl-envelope.ts";
import type { PacketEnvelope } from "../envelope/packet-envelope.ts";
import { withoutLabels } from "../envelope/without-labels.ts";
import { fillSystemRandom } from "../system-random.ts";
import { MESSAGE_LANE } from "./guarded-peer.ts";
import { ReceivedLabel } from "./received-label.ts";
import { ALL_RECEIVERS, ReplayGuard } from "./replay-guard.ts";

const KEY = Uint8Array.from({ length: 256 }, (_, i) => i);
const SUITE = {
  cipher: "aes128",
  hash: "sha256",
  key: new Authkey(KEY),
  format: "knet",
  fillRandom: fillSystemRandom,
} as const;

function start(nodeId: number, envelope: PacketEnvelope = createEnvelope(SUITE)): ReplayGuard {
  return new ReplayGuard({
    nodeId,
    envelope,
    fillRandom: fillSystemRandom,
    isPeer: (id) => id >= 1 && id <= 3,
  });
}

function seal(sender: ReplayGuard, receiver = ALL_RECEIVERS): Uint8Array {
  const packet = new Uint8Array(sender.sealedLength(1));
  sender.seal(Uint8Array.of(7), 0, 1, packet, 0, receiver);
  return packet;
}

function open(receiver: ReplayGuard, packet: Uint8Array): ReceivedLabel {
  const label = new ReceivedLabel();
  expect(receiver.open(packet, 0, packet.length, new Uint8Array(16), 0, label)).toBe(1);
  return label;
}

/** In these tests node 1 sends to node 2. */
const judge = (receiver: ReplayGuard, packet: Uint8Array) =>
  receiver.judge(open(receiver, packet), 1, MESSAGE_LANE);
const prove = (receiver: ReplayGuard, answer: Uint8Array, nonce = receiver.issueNonce(1, 0), nowMs = 0) =>
  receiver.prove(open(receiver, answer), 1, nonce, nowMs);

describe("a label (spec replay 1)", () => {
  it.each(Object.entries(CRYPTO_LIBRARIES))(
    "is the salt, encrypted with a derived key, with %s",
    (_, create) => {
      const packet = new Uint8Array(64);
      create(SUITE)!.seal(Uint8Array.of(7), 0, 1, packet, 0, {
        receiver: 0x01020304,
        index: 0xf5060708090a,
        counter: 0x0b0c0d0e0f10,
      });
      const key = Buffer.from(hkdfSync("sha256", KEY, "", "corosync packet label", 32));
      const label = createDecipheriv("aes-256-ecb", key, null)
        .setAutoPadding(false)
        .update(packet.subarray(0, 16));
      expect(label.toString("hex")).toBe("01020304f5060708090a0b0c0d0e0f10");
    },
  );
});

describe("the guard (spec replay 2, 3)", () => {
  it("accepts only what was sealed after the answer, once", () => {
    const [one, two] = [start(1), start(2)];
    const [refused, missed] = [seal(one), seal(one)];
    expect([judge(two, refused), prove(two, seal(one, 2))]).toEqual(["unproven", "first"]);
    const [first, second] = [seal(one), seal(one)];
    const verdicts = [refused, missed, second, first, first, seal(one, 3)].map((packet) =>
      judge(two, packet),
    );
    expect(verdicts).toEqual(["overtaken", "overtaken", "fresh", "fresh", "repeated", "misdirected"]);
  });

  it("refuses a missed packet after dropOvertaken", () => {
    const [one, two] = [start(1), start(2)];
    prove(two, seal(one, 2));
    const missed = seal(one);
    judge(two, seal(one));
    two.dropOvertaken();
    expect([judge(two, missed), judge(two, seal(one))]).toEqual(["overtaken", "fresh"]);
  });

  it("takes no answer as proof that has a wrong, short or expired nonce, or is for another node", () => {
    const [one, two] = [start(1), start(2)];
    const nonce = two.issueNonce(1, 0);
    expect(prove(two, seal(one, 2), two.issueNonce(3, 0))).toBeNull();
    expect(prove(two, seal(one, 2), nonce.subarray(0, 4))).toBeNull();
    expect(prove(two, seal(one, 2), nonce, 30_000)).toBeNull();
    expect(prove(two, seal(one, 3), nonce)).toBeNull();
    expect(prove(two, seal(one, 2), nonce, 29_999)).toBe("first");
  });

  it("does not go back to an earlier process whose answer comes late", () => {
    const [earlier, later, two] = [start(1), start(1), start(2)];
    const nonce = two.issueNonce(1, 0);
    expect([prove(two, seal(later, 2), nonce), prove(two, seal(earlier, 2), nonce)]).toEqual(["first", null]);
    expect([judge(two, seal(earlier)), judge(two, seal(later))]).toEqual(["unproven", "fresh"]);
  });

  it("accepts unlabelled packets, except between a labelled answer and an unlabelled one", () => {
    const [c, one, two] = [start(1, withoutLabels(createEnvelope(SUITE)!)), start(1), start(2)];
    expect([judge(two, seal(c)), prove(two, seal(one, 2)), judge(two, seal(c))]).toEqual([
      "fresh",
      "first",
      "unproven",
    ]);
    expect([prove(two, seal(c)), judge(two, seal(c)), judge(two, seal(one))]).toEqual([
      "replaced",
      "fresh",
      "unproven",
    ]);
  });

  it("keeps its index when a receipt names its last packet, and draws another for a later one", () => {
    const [one, two] = [start(1), start(2)];
    prove(two, seal(one, 2));
    const receipt = new DataView(two.receipt(1)!.buffer);
    const challenge = open(one, seal(two, 1));
    expect(one.takeReceipt(challenge, receipt, 0)).toBe("current");
    receipt.setUint8(11, receipt.getUint8(11) + 1);
    expect([one.takeReceipt(challenge, receipt, 0), one.takeReceipt(challenge, receipt, 0)]).toEqual([
      "restored",
      "other",
    ]);
    expect(judge(two, seal(one))).toBe("unproven");
  });
});

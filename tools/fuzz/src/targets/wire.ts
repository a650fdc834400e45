import { isDeepStrictEqual } from "node:util";
import { ByteSpan } from "@corosync/codec";
import { wire } from "../internals.ts";
import { packetFields } from "../packet-fields.ts";
import { MEMBERSHIP_STATES, recordedPackets } from "../ring-states.ts";
import { check, onlyCodecErrors, type Target } from "../target.ts";

const packets = [
  wire.holdCancel.encodeHoldCancel(1, { representative: 1, sequence: 9 }),
  ...MEMBERSHIP_STATES.flatMap((state) => [
    ...recordedPackets(state, true),
    ...recordedPackets(state, false),
  ]),
];

const probes = [[], [2, 3]].map((nodeIds) =>
  wire.livenessProbe.encodeLivenessProbe({
    sender: 1,
    isAnswer: nodeIds.length > 0,
    needsWitnesses: nodeIds.length > 1,
    tokenOverdue: nodeIds.length > 0,
    ringId: { representative: 1, sequence: 9 },
    sentMs: 1234.5,
    failureTimeoutMs: 800,
    tokenTimeoutMs: 3000,
    unresponsive: new Map(nodeIds.map((nodeId) => [nodeId, 100 * nodeId])),
  }),
);

const OPINION = {
  misses: 9,
  isSuspect: true,
  accusation: "stalls",
  isOpposed: true,
  quarantine: "partition",
  isIgnored: true,
} as const;
const stabilityProbes = [[], [2, 3]].map((nodeIds) =>
  wire.stabilityProbe.encodeStabilityProbe({
    sender: 1,
    isAnswer: nodeIds.length > 0,
    sentMs: 1234.5,
    opinions: new Map(nodeIds.map((nodeId) => [nodeId, OPINION])),
  }),
);

const VALUES = [1, 2, 3, 29, 30, 31, 383, 384, 385, 0x100000];

/** Fuzzes a decoder with packets embedded in a longer buffer, whose other bytes it must not read. */
function decoderTarget(name: string, type: number, file: string, decode: (packet: ByteSpan) => void): Target {
  return {
    name,
    covers: [`packages/totem/dist/wire/${file}.js`],
    seeds: packets.filter((packet) => type < 0 || packet[3] === type),
    values: VALUES,
    fields: packetFields,
    run: (input) => {
      const longer = new Uint8Array(input.length + 64).fill(0xee);
      longer.set(input, 32);
      decode(new ByteSpan(longer, 32, input.length));
    },
  };
}

/** Checks that a decoded message is unchanged after it is encoded and decoded again. */
function roundTrip<T>(
  packet: ByteSpan,
  decode: (packet: ByteSpan) => T,
  encode: (value: T) => Uint8Array,
): void {
  const value = decode(packet);
  const again = decode(new ByteSpan(encode(value)));
  check(isDeepStrictEqual(again, value), "changes in a round trip");
}

function checkFaultNames(fault: string | null, name: string): void {
  check(fault === null || fault.startsWith(name), `reports an error with the malformed text "${fault}"`);
}

export const wireTargets: readonly Target[] = [
  decoderTarget("wire-header", -1, "header", (packet) => {
    const type = wire.header.checkHeader(packet.view, packet.offset, packet.length);
    check(type >= -5 && type <= 5, `header of type ${type}`);
    if (wire.header.isHeaderFault(type))
      check(/message/.test(wire.header.describeHeaderFault(type, packet)), "an error has no description");
  }),
  decoderTarget("wire-orf-token", 0, "orf-token", ({ view, offset, length }) => {
    const fault = wire.orfToken.orfTokenFault(view, offset, length);
    checkFaultNames(fault, "orf_token");
    if (fault === null)
      check(wire.orfToken.orfTokenLength(view, offset) <= length, "the token is longer than its packet");
  }),
  decoderTarget("wire-mcast", 1, "mcast", ({ view, offset, length }) =>
    checkFaultNames(wire.mcast.mcastFault(view, offset, length), "mcast"),
  ),
  decoderTarget("wire-merge-detect", 2, "merge-detect", (packet) =>
    onlyCodecErrors(() =>
      roundTrip(packet, wire.mergeDetect.decodeMergeDetect, wire.mergeDetect.encodeMergeDetect),
    ),
  ),
  decoderTarget("wire-join", 3, "join", (packet) => {
    // No node has the id 0, so a join from it would be encoded as a leave and cannot make the round trip.
    const fromNodeZero = packet.length >= 17 && packet.u32(5) !== 0 && packet.u32(13) === 0;
    const { decodeJoin, encodeJoin } = wire.join;
    onlyCodecErrors(() => (fromNodeZero ? decodeJoin(packet) : roundTrip(packet, decodeJoin, encodeJoin)));
  }),
  decoderTarget("wire-commit-token", 4, "commit-token", (packet) =>
    onlyCodecErrors(() => {
      const { decodeCommitToken, encodeCommitToken } = wire.commitToken;
      roundTrip(packet, decodeCommitToken, (token) => encodeCommitToken(token, 1));
    }),
  ),
  decoderTarget("wire-hold-cancel", 5, "hold-cancel", (packet) =>
    onlyCodecErrors(() => {
      const { decodeHoldCancel, encodeHoldCancel } = wire.holdCancel;
      roundTrip(packet, decodeHoldCancel, (ringId) => encodeHoldCancel(1, ringId));
    }),
  ),
  {
    ...decoderTarget("wire-liveness-probe", 5, "liveness-probe", (packet) => {
      const { decodeLivenessProbe, encodeLivenessProbe, isLivenessProbe } = wire.livenessProbe;
      if (isLivenessProbe(packet))
        onlyCodecErrors(() => roundTrip(packet, decodeLivenessProbe, encodeLivenessProbe));
    }),
    seeds: probes,
  },
  {
    ...decoderTarget("wire-stability-probe", 5, "stability-probe", (packet) => {
      const { decodeStabilityProbe, encodeStabilityProbe, isStabilityProbe } = wire.stabilityProbe;
      if (isStabilityProbe(packet))
        onlyCodecErrors(() => roundTrip(packet, decodeStabilityProbe, encodeStabilityProbe));
    }),
    seeds: stabilityProbes,
  },
];

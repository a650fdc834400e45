import { TestNode } from "@corosync/engine/testing";
import { OutOfBandChannel } from "@corosync/virtual-synchrony/internal";
import { survey } from "../internals.ts";
import { decodeSteps, encodeSteps, mutateSteps, packetStep, StepKind, step, stepFields } from "../steps.ts";
import { check, type InputField, type Target } from "../target.ts";

const PEERS = [2, 3];
const Kind = { echo: 1, echoReply: 2, report: 6 } as const;
const FIELDS: readonly InputField[] = [
  { at: 0, bytes: 1 },
  { at: 1, bytes: 4 },
  { at: 5, bytes: 2 },
  { at: 7, bytes: 2 },
];
const VALUES = [0, 1, 2, 3, 4, 5, 6, 7, 8, 60, 150];
const DATAGRAM_BYTES_MAX = 1009;
/** The most chunks that one request gets. */
const ANSWERS_MAX = 8;
const SURVEY_MS_MAX = 5000;
/** A flag of a packet, whose lowest bit selects the sender. It repeats the datagram with the following indexes or numbers. */
const REPEATED = 2;
const REPEATS = 70;

function datagram(kind: number, id: number, index: number, count = 0, payloadBytes = 0): Uint8Array {
  const bytes = new Uint8Array(9 + payloadBytes);
  bytes.set([kind, id, 0, 0, 0, index, 0, count, 0]);
  return bytes;
}

function run(input: Uint8Array): void {
  const setUp = input[0] ?? 0;
  const clock = new TestNode();
  const ownReport = new Uint8Array([100, 9000, survey.REPORT_BYTES_MAX][setUp % 3]!);
  let [ids, sent, running] = [0, 0, 0];
  const setTimer = (ms: number, expired: () => void) => clock.setTimer(ms, expired);
  // The first survey's echoes count from 1, and its fetches have the following ids.
  const loop = {
    now: () => clock.nowMs,
    random: () => ++ids,
    setTimer,
    schedule: (task: () => void) => void setTimer(0, task),
  };
  const channel = new OutOfBandChannel({
    ...loop,
    datagramBytes: DATAGRAM_BYTES_MAX,
    isPeer: (nodeId) => PEERS.includes(nodeId),
    send: (nodeId, { length }) => {
      sent++;
      check(PEERS.includes(nodeId!) && length <= DATAGRAM_BYTES_MAX, `sends ${length} bytes to ${nodeId}`);
    },
  });
  const surveyor = new survey.Surveyor({
    nodeId: 1,
    loop,
    channel,
    peers: () => PEERS,
    history: () => new Uint8Array(1),
    pingLinks: () => undefined,
    report: (done) => ((setUp & 4) === 0 ? done(ownReport) : void setTimer(100, () => done(ownReport))),
  });
  const start = () => {
    running = 1;
    surveyor.start((nodes) => {
      check(running-- === 1, "ends a survey twice");
      for (const { first, last, echoes, roundTripsMs } of nodes.values()) {
        const bytes = Math.max(first?.length ?? 0, last?.length ?? 0);
        check(bytes <= survey.REPORT_BYTES_MAX, `a report of ${bytes} bytes`);
        check(roundTripsMs.length <= echoes, `${roundTripsMs.length} replies to ${echoes} echoes`);
      }
    });
  };
  for (const { kind, flags, value, packet } of decodeSteps(input)) {
    if (kind === StepKind.send) start();
    else if (kind !== StepKind.packet) clock.pass(value * 12);
    else
      for (let n = (flags & REPEATED) === 0 ? 1 : REPEATS; n > 0; n--) {
        sent = 0;
        channel.receive(PEERS[flags & 1]!, packet, "");
        check(sent <= ANSWERS_MAX, `answers one datagram with ${sent}`);
        if (packet.length >= 5) packet[packet.length === 5 ? 1 : 5]!++;
      }
  }
  clock.pass(SURVEY_MS_MAX);
  check(running === 0 && clock.timers.length === 0, "a survey does not end");
}

/** Fuzzes the channel beside the ring, and the survey on it, at a node that asks and answers. */
export const surveyTarget: Target = {
  name: "survey",
  covers: [
    "packages/executive/dist/node/survey.js",
    "packages/virtual-synchrony/dist/out-of-band-channel.js",
  ],
  seeds: [0, 5].flatMap((setUp) => [
    encodeSteps(setUp, [
      packetStep(Uint8Array.of(Kind.echo, 9, 0, 0, 0), REPEATED),
      packetStep(datagram(Kind.report, 9, 0)),
      step(StepKind.time, 10),
      packetStep(datagram(Kind.report, 9, 8)),
    ]),
    encodeSteps(setUp, [
      step(StepKind.send, 0),
      packetStep(datagram(Kind.report, 2, 0, 60, 1000), REPEATED),
      step(StepKind.time, 20),
      packetStep(Uint8Array.of(Kind.echoReply, 1, 0, 0, 0), REPEATED),
      step(StepKind.time, 230),
      packetStep(datagram(Kind.report, 4, 0, 1, 20)),
    ]),
  ]),
  values: VALUES,
  fields: (input) => stepFields(input, () => FIELDS),
  mutate: (input, other, random) => mutateSteps(input, other, VALUES, random, () => FIELDS),
  run,
};

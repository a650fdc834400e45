import { encapsulated, recordedPackets } from "../ring-states.ts";
import {
  decodeSteps,
  encodeSteps,
  mutateSteps,
  PacketFlag,
  packetStep,
  type Step,
  StepKind,
  step,
  stepFields,
} from "../steps.ts";
import type { Target } from "../target.ts";
import { reach, slowNetwork, WatchedNode } from "../watched-node.ts";
import { COVERS, findEachOther, takeStep, VALUES } from "./receive.ts";

/** An `events` step with at least this value selects from `LOSSES` which packets the network drops. */
const LOSS_FROM = 128;
const LOSSES: readonly ((packet: Uint8Array) => boolean)[] = [
  () => false,
  (packet) => packet[3] === 1,
  (packet) => packet[3] === 0,
  () => true,
];

function take(item: Step, nodes: readonly [WatchedNode, WatchedNode]): void {
  const [first, second] = nodes;
  if (item.kind === StepKind.events && item.value >= LOSS_FROM) {
    const isLost = LOSSES[item.value % LOSSES.length]!;
    first.network.filter = ({ bytes }) => !isLost(bytes);
  } else if (item.kind === StepKind.send) for (const node of nodes) takeStep(item, node);
  else takeStep(item, (item.flags & PacketFlag.toOther) !== 0 ? second : first);
}

/** Steps in which a node misses messages, the token is lost, and hostile packets arrive during recovery. */
function recovery(...hostile: Step[]): Step[] {
  return [
    step(StepKind.send, 3),
    step(StepKind.time, 5),
    step(StepKind.events, LOSS_FROM + 1),
    step(StepKind.send, 60),
    step(StepKind.time, 3),
    step(StepKind.events, LOSS_FROM + 2),
    step(StepKind.time, 255),
    step(StepKind.events, LOSS_FROM),
    ...hostile.flatMap((item) => [step(StepKind.events, 5), item]),
    step(StepKind.time, 100),
  ];
}

const packets = [...recordedPackets("recovery", true), ...recordedPackets("recovery", false)];
const mcasts = packets.filter((packet) => packet[3] === 1).slice(-4);
const kinds = [0, 2, 3, 4, 5].flatMap((type) => packets.filter((packet) => packet[3] === type).slice(-4));
kinds.push(...mcasts, ...mcasts.map(encapsulated));

/** A live ring of two honest nodes, with hostile packets in between; both must find each other again. */
export const ringOfTwoTarget: Target = {
  name: "ring-of-two",
  weight: 4,
  covers: COVERS,
  seeds: [
    encodeSteps(0, recovery()),
    ...kinds.map((packet) =>
      encodeSteps(
        0,
        recovery(
          packetStep(packet, PacketFlag.ownRing | PacketFlag.ownSequences),
          packetStep(packet, PacketFlag.ownRing | PacketFlag.ownSequences | PacketFlag.toOther),
        ),
      ),
    ),
  ],
  values: VALUES,
  fields: stepFields,
  mutate: (input, other, random) => mutateSteps(input, other, VALUES, random),
  run: (input) => {
    const network = slowNetwork();
    const nodes = [new WatchedNode(network, 1), new WatchedNode(network, 2)] as const;
    for (const node of nodes) node.start();
    reach(network, () => network.isRing([1, 2]), "a ring of two to begin with");
    for (const item of decodeSteps(input)) take(item, nodes);
    network.filter = () => true;
    findEachOther(...nodes);
  },
};

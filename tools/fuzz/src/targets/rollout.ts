import { responseHeader } from "@corosync/engine";
import type { SeededRandom } from "@corosync/simulator/seeded-random";
import { rolloutMessages } from "../internals.ts";
import { FuzzedRollout, OFFER, storeWith } from "../services/rollout-node.ts";
import { decodeSteps, encodeSteps, mutateSteps, packetStep, type Step, StepKind, step } from "../steps.ts";
import { check, type Target } from "../target.ts";

/** The meaning of an input's steps. A packet is JSON, or a datagram beside the ring. */
const RolloutStep = {
  time: StepKind.time,
  work: StepKind.events,
  members: StepKind.send,
  faults: StepKind.acknowledge,
} as const;
/** The flags of a packet, which is a message on the ring without them. The two bits below them select its sender. */
const [DATAGRAM, REQUEST] = [4, 8];
const SENDERS = [2, 3, 4, 1];

/** The ids of the first change that node 2 and node 1 propose in the first ring. */
const [THEIRS, OURS] = ["4.2.1", "4.1.1"];
const OLD = storeWith("1 123", 2).running;
const FILES = ["2 123", "2 12", "2 23"].map((text) => storeWith(text, 4).running);
/** Longer than a change with the longest trial and its rollback. */
const QUIET_SECONDS = 100;

/** Values that mean something in one field or another. */
const VALUES: readonly unknown[] = [
  ...[null, true, false, 0, 1, 4, 8, 60_000, 2 ** 53 - 1, -1, 0.5, [], [1], [1, 2], [1, 2, 3], {}],
  ...["", "0", "1", "2", "3", "9".repeat(20), "\u001b\ud800", THEIRS, OURS, "busy", "rolled-back", "unknown"],
  ...["status", "propose", "vote", "held", "confirm", "installed", "abort"],
  ...["lost", "noAnswer", "constructor"],
  ...[OLD, ...FILES].flatMap(({ text, stamp }) => [text, stamp, stamp.digest]),
];

const json = (value: unknown, flags = 0) => packetStep(Buffer.from(JSON.stringify(value)), flags);
const datagram = (header: readonly number[], text: string, sender = 0) =>
  packetStep(Buffer.concat([Uint8Array.from(header), Buffer.from(text)]), DATAGRAM | sender);
const [DECLINE, CONFIGURATION] = [4, 7];
const WORK = step(RolloutStep.work, 0);

/** A whole change, which this node or node 2 proposes. */
function change(text: string, id: string): Step[] {
  const proposal = {
    text,
    base: OLD.stamp,
    ring: 4,
    replaces: [OLD.stamp.digest],
    isDryRun: false,
    holdMs: 100,
    needsQuorum: false,
  };
  const fromOthers = (message: (nodeId: number) => object) => [
    ...[2, 3].map((nodeId) => json({ id, ...message(nodeId) }, SENDERS.indexOf(nodeId))),
    WORK,
  ];
  const listed = [...text.slice(2)].map(Number);
  const notes = {
    error: null,
    warnings: ["odd"],
    restartKeys: [],
    diskDigest: OLD.stamp.digest,
    dependents: [],
  };
  const vote = (nodeId: number) => ({
    ...notes,
    version: "2",
    nodeIds: listed.includes(nodeId) ? listed : null,
  });
  return [
    id === OURS ? json(proposal, REQUEST) : json({ type: "propose", id, ...proposal }),
    WORK,
    ...fromOthers((nodeId) => ({ type: "vote", check: vote(nodeId), running: OLD.stamp })),
    // A holder of the key can send under this node's id.
    json({ type: "vote", id, check: vote(1), running: OLD.stamp }, SENDERS.indexOf(1)),
    step(RolloutStep.time, 1),
    ...fromOthers(() => ({ type: "held" })),
    ...fromOthers(() => ({ type: "confirm" })),
    ...fromOthers(() => ({ type: "installed", error: null })),
  ];
}

/** This node fetches a file from node 2, and passes it on to node 3. */
function catchUp({ text, stamp }: (typeof FILES)[number]): Step[] {
  const part = (index: number, count: number) => [CONFIGURATION, 1, 0, 0, 0, index, 0, count, 0];
  return [
    datagram([OFFER], JSON.stringify(stamp)),
    datagram(part(0, 2), text.slice(0, 2)),
    datagram(part(1, 2), text.slice(2)),
    WORK,
    datagram(part(0, 0), "", 1),
    datagram([DECLINE], JSON.stringify({ digest: stamp.digest }), 1),
  ];
}

/** Replaces one value in the JSON of one packet. Mutated bytes would seldom get past the parser. */
function mutateValue(input: Uint8Array, random: SeededRandom): Uint8Array | null {
  const steps = decodeSteps(input);
  const at = random.below(steps.length + 1);
  const { packet, flags } = steps[at] ?? WORK;
  const text = Buffer.from(packet).toString("latin1");
  const values = [
    ...text.matchAll(/(?<=":)("[^"]*"|\[[^\]]*\]|\{[^{}]*\}|\w+)/g),
    ...text.matchAll(/(?<=":)"[^"]*"/g),
  ];
  if (values.length === 0) return null;
  const { index, 0: old } = random.pick(values);
  const mutated = text.slice(0, index) + JSON.stringify(random.pick(VALUES)) + text.slice(index + old.length);
  steps[at] = packetStep(Buffer.from(mutated, "latin1"), flags);
  return encodeSteps(0, steps);
}

function take(node: FuzzedRollout, { kind, flags, value, packet }: Step): void {
  const sender = SENDERS[flags & 3]!;
  if (kind === RolloutStep.time) node.pass(value * 100);
  else if (kind === RolloutStep.work) node.work();
  else if (kind === RolloutStep.faults) node.setFaults(value);
  else if (kind === RolloutStep.members)
    node.form(
      [1, ...[2, 3, 4].filter((_, i) => (value & (1 << i)) !== 0)],
      [THEIRS, OURS][value >> 6] ?? null,
    );
  else if ((flags & REQUEST) !== 0) node.takeProposal(packet);
  else if ((flags & DATAGRAM) !== 0) node.channel.receive(sender, packet, "");
  else node.takeMessage(sender, packet);
}

function run(input: Uint8Array): void {
  const node = new FuzzedRollout(storeWith(OLD.text, OLD.stamp.sequence));
  node.form([1, 2, 3], null);
  let hasFailed = false;
  for (const one of decodeSteps(input)) {
    take(node, one);
    hasFailed ||= one.kind === RolloutStep.faults && one.value !== 0;
    if (node.hasStopped) return;
  }
  node.setFaults(0);
  node.work();
  for (
    let seconds = 0;
    seconds < QUIET_SECONDS && !node.hasStopped && node.state().ring === 0;
    seconds += 5
  ) {
    node.pass(5000);
    node.work();
  }
  if (node.hasStopped) return;
  check(node.state().ring > 0, "takes no further change");
  check(
    hasFailed || node.store.loaded === node.store.running.text,
    "runs with a file that it has not installed",
  );
  // A fetch that gets no answer ends by itself.
  node.pass(5000);
  check(node.timers.length <= 1, `keeps ${node.timers.length} timers`);
  for (const { responses } of node.proposers) {
    check(responses.length === 1, `answers a proposal ${responses.length} times`);
    rolloutMessages.decodeJson(responseHeader.size, responses[0]!.copy(), rolloutMessages.OUTCOME);
  }
}

/** Fuzzes the messages, datagrams and requests of the service that changes corosync.conf. */
export const rolloutTarget: Target = {
  name: "rollout",
  covers: ["packages/cfg/dist/rollout/"],
  seeds: FILES.flatMap((file) => [
    encodeSteps(0, change(file.text, THEIRS)),
    encodeSteps(0, change(file.text, OURS)),
    encodeSteps(0, catchUp(file)),
    encodeSteps(0, catchUp(file).slice(0, 2)),
    encodeSteps(0, [
      ...change(file.text, THEIRS).slice(0, 2),
      json({ type: "abort", id: THEIRS, result: "rolled-back", reason: { code: "lost", nodeIds: [3] } }),
    ]),
  ]),
  mutate: (input, other, random) =>
    (random.chance(1 / 2) ? mutateValue(input, random) : null) ??
    mutateSteps(input, other, [], random, () => []),
  run,
};

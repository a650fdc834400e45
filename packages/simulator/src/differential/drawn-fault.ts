import { endOf, type Fault } from "../faults/fault.ts";
import { FAULT_MS } from "../faults/scenario.ts";
import type { CutFilter } from "../network/separation.ts";
import { PLAIN_QUORUM } from "../node/quorum-settings.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";
import type { HostCase } from "./lost-hosts.ts";

/** Draws the cases of the comparison with C. The distribution is an assumption, and not field data. */

/** Longer than twice `token` plus `consensus` with seven nodes. */
const AFTERMATH_MS = 22_000;
const IP_AND_UDP_BYTES = 28;
const NODE_COUNTS = [2, 2, 3, 3, 3, 3, 3, 4, 4, 5, 5, 5, 6, 7];
/** A quorum device answers at once, over a long line, or after its heuristics have run. */
const DEVICE_DELAYS_MS = [0, 100, 1000, 5000];

type Nodes = readonly number[];
interface Time {
  readonly atMs: number;
  readonly forMs: number;
}
type Drawn = Pick<HostCase, "faults" | "suspects">;
/** @param ids all nodes, in a random order */
type Draw = (random: SeededRandom, ids: readonly [number, ...Nodes], time: Time) => Drawn;

/** The cut from `some` to `others`, and the one back. */
function cuts(some: Nodes, others: Nodes, details: Time & CutFilter): Fault[] {
  return [
    { kind: "cut", from: some, to: others, ...details },
    { kind: "cut", from: others, to: some, ...details },
  ];
}

/** Divides a time into periods. Each has a faulty and a healthy part of 0.5 to 15 s, drawn on a logarithmic scale. */
function periods(random: SeededRandom, { atMs, forMs }: Time): Time[] {
  const duration = () => Math.round(500 * 30 ** random.next());
  const downMs = duration();
  const periodMs = downMs + duration();
  return Array.from({ length: Math.ceil(forMs / periodMs) }, (_, i) => ({
    atMs: atMs + i * periodMs,
    forMs: downMs,
  }));
}

const lossUpTo = (random: SeededRandom, percent: number) => (1 + random.below(percent / 5)) / 20;
const blaming = (nodes: Nodes, faults: readonly Fault[]): Drawn => ({ faults, suspects: [[nodes]] });

/** The faults of one host or one path. */
const LOCAL_FAULTS = {
  crash: (_, [node], time) => blaming([node], [{ kind: "crash", node, forgets: false, ...time }]),
  pause: (_, [node], time) => blaming([node], [{ kind: "pause", node, ...time }]),
  stuns: (random, [node], time) =>
    blaming(
      [node],
      periods(random, time).map((period) => ({ kind: "pause", node, ...period })),
    ),
  restarts(random, [node], time) {
    const kind = random.pick(["leave", "kill"] as const);
    return blaming(
      [node],
      periods(random, time).map((period) => ({ kind, node, ...period })),
    );
  },
  "one-way": (random, [node, ...rest], time) => blaming([node], [random.pick(cuts([node], rest, time))]),
  pair: (random, [one, other], time) => ({
    faults: cuts([one], [other!], time).slice(random.chance(0.3) ? 1 : 0),
    suspects: [[[one], [other!]]],
  }),
  flap: (random, [node, ...rest], time) =>
    blaming(
      [node],
      periods(random, time).flatMap((period) => cuts([node], rest, period)),
    ),
  loss(random, [node, ...rest], time) {
    const both = cuts([node], rest, { ...time, loss: lossUpTo(random, 80) });
    return blaming([node], random.chance(1 / 3) ? both : [random.pick(both)]);
  },
} satisfies Record<string, Draw>;

const FAULTS = {
  ...LOCAL_FAULTS,
  mtu(random, [node, ...rest], time) {
    const passesBytes = random.pick([1000, 1280, 1400, 1450]) - IP_AND_UDP_BYTES;
    return blaming([node], cuts([node], rest, { ...time, passesBytes }).slice(random.below(2)));
  },
  rack(random, ids, time) {
    const rack = ids.slice(0, 1 + random.below(Math.max(1, (ids.length - 1) >> 1)));
    return blaming(rack, cuts(rack, ids.slice(rack.length), time));
  },
  "all-lossy": (random, ids, time) =>
    blaming([], [{ kind: "cut", from: ids, to: ids, loss: lossUpTo(random, 50), ...time }]),
  // The ports return within 3 s of each other.
  switch: (random, ids, { atMs, forMs }) =>
    blaming(
      [],
      ids.flatMap((id) => cuts([id], ids, { atMs, forMs: forMs + random.below(3000) })),
    ),
  // The line loses packets, or it fails, and its paths return within 3 s of each other.
  sites(random, ids, time) {
    const [near, far] = halves(ids);
    const fail = (one: number, other: number) =>
      cuts([one], [other], { ...time, forMs: time.forMs + random.below(3000) });
    const faults = random.chance(2 / 3)
      ? cuts(near, far, { ...time, loss: lossUpTo(random, 80) })
      : near.flatMap((one) => far.flatMap((other) => fail(one, other)));
    return { faults, suspects: [[near, far]] };
  },
  // One of two or four legs between two racks drops its share of the flows.
  trunk(random, ids, time) {
    const [near, far] = halves(ids);
    const flows = random.shuffled(near.flatMap((one) => far.flatMap((other) => cuts([one], [other], time))));
    return { faults: flows.slice(0, Math.ceil(flows.length / random.pick([2, 4]))), suspects: [[near, far]] };
  },
  double(random, ids, time) {
    const draws: Draw[] = Object.values(LOCAL_FAULTS);
    const first = random.pick(draws)(random, ids, time);
    const delayMs = random.below(time.forMs >> 1);
    const later = { atMs: time.atMs + delayMs, forMs: time.forMs - delayMs };
    const second = random.pick(draws)(random, [ids.at(-1)!, ...random.shuffled(ids.slice(0, -1))], later);
    return { faults: [...first.faults, ...second.faults], suspects: [...first.suspects, ...second.suspects] };
  },
  // A failing switch cuts a minority off, and loses so much between its nodes that they may never finish a ring.
  "lossy-rack"(random, ids, time) {
    const rack = ids.slice(0, 2 + random.below(((ids.length - 1) >> 1) - 1));
    const within: Fault = { kind: "cut", from: rack, to: rack, loss: 0.4 + lossUpTo(random, 50), ...time };
    return blaming(rack, [...cuts(rack, ids.slice(rack.length), time), within]);
  },
} satisfies Record<string, Draw>;

function halves(ids: Nodes): [Nodes, Nodes] {
  return [ids.slice(0, ids.length >> 1), ids.slice(ids.length >> 1)];
}

/** The kinds that need more than two nodes. */
const LEAST_NODES: Partial<Record<keyof typeof FAULTS, number>> = { trunk: 4, double: 4, "lossy-rack": 5 };

/** Consecutive seeds have these kinds in turn. */
export const FAULT_KINDS = Object.keys(FAULTS) as (keyof typeof FAULTS)[];

/** Draws a mixed cluster of 2 to 7 nodes with the default timeouts, and a fault that lasts for 5 to 120 s. */
export function drawnFault(seed: number): HostCase & { readonly kind: keyof typeof FAULTS } {
  const random = new SeededRandom(Math.imul(seed, 0x9e3779b1));
  const kind = FAULT_KINDS[seed % FAULT_KINDS.length]!;
  const leastNodes = LEAST_NODES[kind] ?? 2;
  const nodeCount = random.pick(
    kind === "sites" ? [2, 4, 4, 4, 5, 6] : NODE_COUNTS.filter((n) => n >= leastNodes),
  );
  const ids = Array.from({ length: nodeCount }, (_, i) => i + 1);
  const order = random.shuffled(ids) as [number, ...number[]];
  const links = random.pick([0, 1, 1, 1, 2]);
  const hasSpareLink = links === 2 && random.chance(2 / 3);
  const hasDevice = nodeCount % 2 === 0 && (kind === "sites" || random.chance(0.5));
  const time = { atMs: FAULT_MS + random.below(1000), forMs: 5000 + random.below(115_000) };
  const { faults, suspects } = FAULTS[kind](random, order, time);
  return {
    kind,
    nodeCount,
    suspects,
    // The higher link is the preferred one.
    faults: faults.map((fault) => (hasSpareLink && fault.kind === "cut" ? { ...fault, link: 1 } : fault)),
    seconds: Math.ceil((Math.max(...faults.map(endOf)) + AFTERMATH_MS - FAULT_MS) / 1000),
    profile: { links, delayMs: 0.5 },
    ...(kind === "sites" && {
      sites: { nodes: halves(order), lines: [{ between: [0, 1], delayMs: random.pick([1, 5, 25]) }] },
    }),
    quorum: hasDevice
      ? { ...PLAIN_QUORUM, deviceVotes: 1 }
      : { ...PLAIN_QUORUM, switches: new Set(nodeCount === 2 ? ["two_node"] : []) },
    cTimingIds: random.shuffled(ids).slice(0, 1 + random.below(nodeCount - 1)),
    senders: ids,
    sendIntervalMs: 1000,
    sendSpreadMs: 10,
    messageBytes: kind === "mtu" ? 2000 : random.pick([200, 1000, 4000]),
    deviceDelayMs: random.pick(DEVICE_DELAYS_MS),
  };
}

import type { LinkConditions } from "../network/network-conditions.ts";
import type { Profile } from "../profile.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";
import type { Fault, FaultKind } from "./fault.ts";

/** The time from which faults begin, so that the first ring can form. */
export const FIRST_FAULT_MS = 2000;

/** The time that a link needs after a fault until it carries messages again. */
const LINK_RECOVERY_MS = 5000;

/** The slow disks before a power cut: how long each write takes, and for how long before the cut. */
const BEFORE_POWER_CUT = { writeMs: 100, forMs: 400 };

type Draw = (random: SeededRandom, ids: readonly number[], atMs: number, tokenMs: number) => Fault;

/** How a fault of each kind is drawn. Durations scale with the token timeout, the time a ring needs to notice. */
const DRAWS: Record<Exclude<FaultKind, "link">, Draw> = {
  partition: (random, ids, atMs, tokenMs) => ({
    kind: "partition",
    atMs,
    sides: random.chance(0.2) ? ids.map((id) => [id]) : [ids.filter(() => random.chance(0.5))],
    forMs: random.exponential(4 * tokenMs),
  }),
  cut: (random, ids, atMs, tokenMs) => {
    const from = random.pick(ids);
    const others = ids.filter((id) => id !== from);
    const to = random.chance(0.5) ? others : others.filter(() => random.chance(0.4));
    const sides = random.chance(0.5) ? { from: [from], to } : { from: to, to: [from] };
    return { kind: "cut", atMs, ...sides, forMs: random.next() * 5 * tokenMs };
  },
  network: (random, _ids, atMs, tokenMs) => {
    const forMs = random.next() * 5 * tokenMs;
    const conditions = random.pick([
      { loss: random.next() * 0.3 },
      { delayMs: random.next() * 0.05 * tokenMs, jitterMs: random.next() * 0.05 * tokenMs },
      { duplication: random.next() * 0.5, reordering: random.next() * 0.5 },
      { corruption: random.next() * 0.3 },
    ]);
    return { kind: "network", atMs, ...conditions, forMs };
  },
  pause: (random, ids, atMs, tokenMs) => ({
    kind: "pause",
    atMs,
    node: random.pick(ids),
    // Some pauses are too short to be noticed, and others exceed the token timeout.
    forMs: random.next() * (random.chance(0.5) ? 0.8 : 3) * tokenMs,
  }),
  slow: (random, ids, atMs, tokenMs) => ({
    kind: "slow",
    atMs,
    node: random.pick(ids),
    packetMs: random.next() * 8,
    forMs: random.next() * 5 * tokenMs,
  }),
  disk: (random, ids, atMs, tokenMs) => ({
    kind: "disk",
    atMs,
    node: random.pick(ids),
    writeMs: random.next() * random.pick([0.2, 2, 20]) * tokenMs,
    forMs: random.next() * 10 * tokenMs,
  }),
  clock: (random, ids, atMs, tokenMs) => ({
    kind: "clock",
    atMs,
    node: random.pick(ids),
    rate: 0.9 + random.next() * 0.2,
    forMs: random.next() * 10 * tokenMs,
  }),
  full: (random, ids, atMs, tokenMs) => ({
    kind: "full",
    atMs,
    node: random.pick(ids),
    refuses: random.chance(0.5),
    forMs: random.next() * 2 * tokenMs,
  }),
  crash: (random, ids, atMs, tokenMs) => ({
    kind: "crash",
    atMs,
    node: random.pick(ids),
    forgets: false,
    forMs: random.next() * 5 * tokenMs,
  }),
  kill: (random, ids, atMs, tokenMs) => ({
    kind: "kill",
    atMs,
    node: random.pick(ids),
    forMs: random.next() * 3 * tokenMs,
  }),
  reject: (random, ids, atMs, tokenMs) => {
    const one = [random.pick(ids)];
    const others = random.chance(0.5) ? ids : ids.filter(() => random.chance(0.5));
    const sides = random.pick([
      { from: others, to: one },
      { from: one, to: others },
      { from: ids, to: ids },
    ]);
    const link = random.chance(0.3) ? random.below(2) : null;
    return { kind: "reject", atMs, ...sides, link, forMs: random.next() * 3 * tokenMs };
  },
  blackout: (random, _ids, atMs, tokenMs) => ({
    kind: "blackout",
    atMs,
    forMs: random.next() * 5 * tokenMs,
  }),
  leave: (random, ids, atMs, tokenMs) => ({
    kind: "leave",
    atMs,
    node: random.pick(ids),
    forMs: random.next() * 5 * tokenMs,
  }),
};

/** Draws the faults of a run from the rates of a profile. */
export function drawFaults(
  random: SeededRandom,
  profile: Profile,
  nodeIds: readonly number[],
  durationMs: number,
  tokenTimeoutMs: number,
): Fault[] {
  const rates: readonly (readonly [keyof typeof DRAWS, number])[] = [
    ["partition", profile.partitions],
    ["cut", profile.cuts],
    ["network", profile.degradations],
    ["pause", profile.pauses],
    ["slow", profile.slowdowns],
    ["clock", profile.clockChanges],
    ["full", profile.fullQueues],
    ["crash", profile.crashes],
    ["leave", profile.leaves],
    ["blackout", profile.blackouts],
    ["kill", profile.kills],
    ["reject", profile.rejections],
    ["disk", profile.diskStalls],
  ];
  const sum = rates.reduce((total, [, rate]) => total + rate, 0);
  const faults = drawLinkFaults(random, profile, nodeIds, durationMs, sum === 0);
  if (sum === 0) return faults;
  for (let atMs = FIRST_FAULT_MS; ;) {
    // Short gaps are mixed with long ones, so that some faults hit the recovery from the previous one.
    atMs += random.chance(0.3)
      ? random.next() * 0.2 * tokenTimeoutMs
      : random.exponential(1000 / (0.7 * sum));
    if (atMs >= durationMs) return faults;
    const kind = pickKind(rates, random.next() * sum);
    const fault = DRAWS[kind](random, nodeIds, atMs, tokenTimeoutMs);
    faults.push(fault.kind === "crash" ? { ...fault, forgets: random.chance(profile.amnesia) } : fault);
  }
}

/** Draws a power cut of all nodes, unless the run is too short for faults. */
export function drawPowerCut(random: SeededRandom, nodeCount: number, durationMs: number): Fault[] {
  const spanMs = durationMs - FIRST_FAULT_MS - BEFORE_POWER_CUT.forMs;
  return spanMs <= 0 ? [] : powerCut(random, nodeCount, FIRST_FAULT_MS + 0.8 * random.next() * spanMs);
}

/** Returns faults that slow all disks from `atMs` on, and then cut the power, so that the cut finds unfinished writes. */
export function powerCut(random: SeededRandom, nodeCount: number, atMs: number): Fault[] {
  const { writeMs, forMs } = BEFORE_POWER_CUT;
  const slowDisk = (node: number): Fault => ({ kind: "disk", atMs, node, writeMs, forMs: forMs + writeMs });
  return [
    ...Array.from({ length: nodeCount }, (_, index) => slowDisk(index + 1)),
    { kind: "blackout", atMs: atMs + forMs, forMs: 1000 * random.next() },
  ];
}

/** Draws faults for one link at a time, so that another is always left. They may hit the first ring as it forms. */
function drawLinkFaults(
  random: SeededRandom,
  { links, linkFaults }: Profile,
  nodeIds: readonly number[],
  durationMs: number,
  areOnlyFaults: boolean,
): Fault[] {
  const faults: Fault[] = [];
  if (links === 0 || linkFaults === 0) return faults;
  for (let atMs = random.exponential(1000 / linkFaults); atMs < durationMs;) {
    // Without a cipher, knet takes the late first ping of a process for another restart (spec knet 6.3), and may then
    // deliver a message twice. So a queue, of 32 to 1024 ms in each direction, is drawn only while no node starts.
    const queues = areOnlyFaults && atMs >= FIRST_FAULT_MS ? [{ delayMs: 2 ** (5 + 5 * random.next()) }] : [];
    const conditions = random.pick<LinkConditions>([
      { loss: 1 },
      { loss: random.next() * 0.3 },
      { delayMs: random.next() * 20, jitterMs: random.next() * 5 },
      { duplication: random.next() * 0.5, reordering: random.next() * 0.5 },
      { passesBytes: 600 + random.below(900) },
      ...queues,
    ]);
    const nodes = random.chance(0.5) ? nodeIds : [random.pick(nodeIds)];
    const forMs = 200 + random.exponential(3000);
    faults.push({ kind: "link", atMs, link: random.below(links), nodes, ...conditions, forMs });
    atMs += forMs + LINK_RECOVERY_MS + random.exponential(1000 / linkFaults);
  }
  return faults;
}

/** Whether the faults affect only links, and only one at a time. In that case the ring must survive. */
export function sparesALink(faults: readonly Fault[]): boolean {
  let [busy, untilMs] = [-1, 0];
  for (const fault of faults) {
    if (fault.kind !== "link" || (fault.link !== busy && fault.atMs < untilMs)) return false;
    busy = fault.link;
    untilMs = Math.max(untilMs, fault.atMs + fault.forMs + LINK_RECOVERY_MS);
  }
  return true;
}

/** @param at from 0 to the sum of the rates */
function pickKind<Kind>(rates: readonly (readonly [Kind, number])[], at: number): Kind {
  let left = at;
  for (const [kind, rate] of rates) {
    if (left < rate) return kind;
    left -= rate;
  }
  // If rounding leaves a remainder, take the last kind whose rate is not zero.
  return rates.findLast(([, rate]) => rate > 0)![0];
}

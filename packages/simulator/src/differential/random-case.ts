import { endOf, type Fault } from "../faults/fault.ts";
import { FAULT_MS, type Scenario } from "../faults/scenario.ts";
import type { Line, Sites } from "../network/sites.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";

/** The faults begin within this time. */
const FAULTS_WITHIN_MS = 6000;
/** How long a case goes on after its last fault has ended. With 16 nodes the timeouts need twice as long. */
const AFTERMATH_MS = 12_000;
/** The most that the programs send together, in bytes a second. */
const LOAD_MAX = 500_000;
/** The part of a slow processor's time that the programs' datagrams may take. */
const PROCESSOR_PART = 0.3;
const DATAGRAM_BYTES = 1400;

/**
 * Draws a network, a load and faults. The nodes have Corosync's default settings. With `isSlow`, processors have a
 * limited speed, and a quarter of the rings have 16 nodes.
 */
export function randomCase(seed: number, { isSlow = false } = {}): Scenario {
  const random = new SeededRandom(Math.imul(seed, 0x9e3779b1));
  const packetMs = isSlow ? random.pick([0.1, 0.3, 1, 3]) : 0;
  const nodeCount = isSlow && random.chance(0.25) ? 16 : random.pick([2, 3, 3, 3, 4, 4, 5, 6]);
  const ids = Array.from({ length: nodeCount }, (_, i) => i + 1);
  const links = random.pick([0, 1, 1, 1, 2]);
  const sites = drawSites(random, ids, links);
  const faults = Array.from({ length: random.pick([0, 1, 1, 1, 2, 3]) }, () =>
    drawFault(random, ids, sites, links),
  ).flat();
  const endMs = Math.max(FAULT_MS, ...faults.map(endOf));
  const senders = random.shuffled(ids).slice(0, random.pick([1, 1, 2, ids.length]));
  const sendIntervalMs = random.pick([20, 20, 100, 500]);
  // Every message crosses a line once for each node beyond it. A load that no ring can carry would show nothing.
  const megabits = Math.min(...sites.lines.map((line) => line.megabitsPerSecond ?? Infinity));
  const bytesPerSecond = Math.min(
    LOAD_MAX,
    (megabits * 125_000) / (2 * ids.length),
    (PROCESSOR_PART * 1000 * DATAGRAM_BYTES) / packetMs,
  );
  const bytesMax = Math.floor((bytesPerSecond * sendIntervalMs) / (1000 * senders.length));
  return {
    seed,
    nodeCount,
    profile: { links, delayMs: 0.5, packetMs, clockSkew: random.pick([0, 0, 0.02]) },
    sites,
    faults,
    seconds: Math.ceil((endMs - FAULT_MS + AFTERMATH_MS * (nodeCount === 16 ? 2 : 1)) / 1000),
    senders,
    receivers: ids.filter((id) => !senders.includes(id)),
    sendIntervalMs,
    messageBytes: Math.min(bytesMax, random.pick([64, 1000, 8000, 200_000])),
  };
}

function drawSites(random: SeededRandom, ids: readonly number[], links: number): Sites {
  const count = Math.min(ids.length, random.pick([1, 2, 2, 2, 3, 3]));
  const order = random.chance(0.5) ? ids : random.shuffled(ids);
  const nodes = Array.from({ length: count }, (_, site) =>
    order.filter((_, i) => Math.floor((i * count) / ids.length) === site),
  );
  const lines: Line[] = [];
  for (let one = 0; one < count; one++)
    for (let other = one + 1; other < count; other++)
      for (let link = 0; link < Math.max(1, links); link++)
        lines.push({
          between: [one, other],
          link,
          delayMs: random.pick([2, 10, 25, 25, 50, 100]),
          loss: random.pick([0, 0, 0, 0.001, 0.005, 0.02]),
          ...(random.chance(0.3) && {
            megabitsPerSecond: random.pick([10, 100]),
            queueMs: random.pick([100, 1000]),
          }),
        });
  return { nodes, lines };
}

function drawFault(random: SeededRandom, ids: readonly number[], sites: Sites, links: number): Fault[] {
  const atMs = FAULT_MS + random.below(FAULTS_WITHIN_MS);
  const time = { atMs, forMs: random.pick([300, 2000, 6000, 14_000, 14_000]) };
  const [node, other] = random.shuffled(ids) as [number, number];
  const others = ids.filter((id) => id !== node);
  const link = random.below(Math.max(1, links));
  const cut = (from: readonly number[], to: readonly number[], forMs = time.forMs): Fault => ({
    kind: "cut",
    from,
    to,
    atMs,
    forMs,
  });
  /** Cuts a site off. Each path returns at the end of the fault, or later with the given probability. */
  const separate = (lateChance: number): Fault[] => {
    const site = sites.nodes.length > 1 ? random.pick(sites.nodes) : [node];
    return site.flatMap((near) =>
      ids
        .filter((id) => !site.includes(id))
        .flatMap((far) => {
          const forMs = 14_000 + (random.chance(lateChance) ? random.below(3000) : 0);
          return [cut([near], [far], forMs), cut([far], [near], forMs)];
        }),
    );
  };
  return random.pick<() => Fault[]>([
    () => separate(0),
    () => separate(0.3),
    () => separate(0.3),
    () => separate(1),
    () => [cut([node], [other]), cut([other], [node])],
    () => [cut([node], [other])],
    () => [cut(others, [node])],
    () => [{ kind: "reject", from: others, to: [node], link: null, dropsOutput: true, ...time }],
    () => [{ kind: "kill", node, ...time }],
    () => [{ kind: "crash", node, forgets: false, ...time }],
    () => [{ kind: "leave", node, ...time }],
    () => [{ kind: "pause", node, ...time }],
    () => [{ kind: "link", link, nodes: [node], loss: random.pick([0.02, 0.1, 0.2, 1]), ...time }],
    () => [{ kind: "link", link, nodes: [node], delayMs: random.pick([20, 100]), ...time }],
  ])();
}

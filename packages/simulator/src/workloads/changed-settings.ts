import type { ClusterSettings } from "../node/configuration-text.ts";
import { PLAIN_QUORUM, type QuorumSettings, type QuorumSwitch, votesOf } from "../node/quorum-settings.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";

const TOKEN_TIMEOUTS_MS = [300, 350, 420, 500, 600];
/** Timeouts are longer with knet, which checks its links only every 200 ms. */
const KNET_TIMEOUT_FACTOR = 4;
const SEND_JOINS_MS = [0, 0, 5, 20];
const HEARTBEAT_FAILURES = [0, 0, 1, 2, 3];
/**
 * Long enough for nodes that started with different files: the shortest heartbeat, that of a token timeout of 300 ms,
 * must outlast the longest time that an idle token is held, 104 ms with one of 600 ms.
 */
const NETWORK_DELAYS_MS = [50, 70];

/** Draws random settings for the next file of these nodes. It changes only settings that can be reloaded. */
export function changeSettings(
  random: SeededRandom,
  settings: ClusterSettings,
  nodeIds: readonly number[],
): ClusterSettings {
  const factor = settings.links > 0 ? KNET_TIMEOUT_FACTOR : 1;
  return {
    ...settings,
    version: settings.version + 1,
    nodeIds: random.chance(0.3) ? random.shuffled(nodeIds) : nodeIds,
    quorum: drawVotes(random, nodeIds, settings.quorum.switches.has("wait_for_all")),
    tokenTimeoutMs: random.pick(TOKEN_TIMEOUTS_MS) * factor,
    sendJoinMs: random.pick(SEND_JOINS_MS),
    heartbeat: {
      failuresAllowed: random.pick(HEARTBEAT_FAILURES),
      networkDelayMs: random.pick(NETWORK_DELAYS_MS) * factor,
    },
    resources: drawResources(random),
  };
}

/** Draws the votes, the expected votes and `two_node`. Other quorum settings are read only at startup. */
function drawVotes(random: SeededRandom, nodeIds: readonly number[], waitsForAll: boolean): QuorumSettings {
  const votes = new Map<number, number>();
  if (random.chance(0.5)) for (const id of nodeIds) votes.set(id, random.below(4));
  if (votesOf({ ...PLAIN_QUORUM, votes }, nodeIds) < 2) votes.clear();
  const twoNode = nodeIds.length === 2 && votes.size === 0 && random.chance(0.5);
  const switches = new Set<QuorumSwitch>();
  if (twoNode) switches.add("two_node");
  if (waitsForAll) switches.add("wait_for_all");
  const sum = votesOf({ ...PLAIN_QUORUM, votes }, nodeIds);
  return {
    votes,
    switches,
    expectedVotes: !twoNode && random.chance(0.3) ? sum + (waitsForAll ? 0 : random.below(3)) : 0,
    tieBreakerNode: null,
  };
}

/** The limits to choose from. A simulated machine uses half of its memory and has a load of 0.5. */
const LIMITS: Readonly<Record<string, readonly string[]>> = {
  memory_used: ["60", "95", "much"],
  load_15min: ["0.7", "4", "much"],
};
/** The value 100 is out of range on purpose. */
const PERIODS_MS = [100, 500, 3000, 7000];
/** The value 500 is out of range on purpose. */
const WATCHDOG_TIMEOUTS_S = [2, 6, 30, 500];

/** Draws the section `resources` of a file, line by line; most of its keys may be absent. */
function drawResources(random: SeededRandom): readonly string[] {
  const line = (key: string, values: readonly (number | string)[]): readonly string[] =>
    random.chance(0.5) ? [`${key}: ${random.pick(values)}`] : [];
  const systems = Object.entries(LIMITS).flatMap(([name, limits]) => [
    `${name} {`,
    ...line("max", limits),
    ...line("recovery", ["watchdog", "reboot"]),
    ...line("poll_period", PERIODS_MS),
    "}",
  ]);
  return [...line("watchdog_timeout", WATCHDOG_TIMEOUTS_S), "system {", ...systems, "}"];
}

import { join } from "node:path";
import type { Scenario } from "@corosync/simulator/internal";
import type { Lab } from "./lab.ts";
import { labDirectory } from "./lab-state.ts";

/** Sites and the lines between them, as in the simulator. All links of knet share a line. */
export type Sites = NonNullable<Scenario["sites"]>;
type Line = Sites["lines"][number];

/** Two full frames, so that the rate holds for short bursts too. */
const BURST_BYTES = 3000;
const DEFAULT_QUEUE_MS = 10_000;

/** Site 0 keeps the lab's own bridge. */
const bridgeOf = (site: number): string => (site === 0 ? "bridge" : `site${site}`);

/**
 * Moves hosts to a bridge for each site, and connects the bridges. Call it at most once for a lab. It needs Debian's
 * vde-wirefilter, because not every kernel has netem.
 */
export async function buildSites(lab: Lab, { nodes, lines }: Sites): Promise<void> {
  const commands = nodes.flatMap((hosts, site) => [
    ...(site === 0 ? [] : [`ip link add ${bridgeOf(site)} up type bridge mcast_snooping 0`]),
    ...hosts.map((host) => `ip link set ${lab.identity.portName(host)} master ${bridgeOf(site)}`),
  ]);
  await start(lab, "the sites", [...commands, "echo ready"]);
  await Promise.all(lines.map((line) => buildLine(lab, line)));
}

async function buildLine(lab: Lab, line: Line): Promise<void> {
  const { between, delayMs, loss = 0 } = line;
  const [one, other] = between;
  const [near, far] = [`line${one}-${other}`, `line${other}-${one}`];
  const home = join(labDirectory(lab.name), near);
  await start(lab, `the line between sites ${one} and ${other}`, [
    ...lineEnd(near, one, line),
    ...lineEnd(far, other, line),
    // wirefilter splits its argument at the first colon, so one tap has to be the user's default plug.
    `mkdir -p ${home}/.vdeplug`,
    `echo tap://${near} > ${home}/.vdeplug/default`,
    "echo ready",
    `exec env HOME=${home} nice -n -15 wirefilter -v :tap://${far} -d ${delayMs} -l ${100 * loss}`,
  ]);
}

/** Returns the commands that make a site's end of a line, with the queue of the packets that leave the site. */
function lineEnd(
  tap: string,
  site: number,
  { megabitsPerSecond, queueMs = DEFAULT_QUEUE_MS }: Line,
): string[] {
  const commands = [
    `ip tuntap add ${tap} mode tap`,
    `ip link set ${tap} master ${bridgeOf(site)} txqueuelen 10000`,
    // A bridge forwards nothing between isolated ports, so the lines of three sites form no loop.
    `bridge link set dev ${tap} isolated on`,
    `ip link set ${tap} up`,
  ];
  if (megabitsPerSecond === undefined) return commands;
  const queueBytes = 125 * megabitsPerSecond * queueMs;
  const shape = `rate ${megabitsPerSecond}mbit burst ${BURST_BYTES} limit ${queueBytes}`;
  return [...commands, `tc qdisc add dev ${tap} root tbf ${shape}`];
}

async function start(lab: Lab, title: string, commands: readonly string[]): Promise<void> {
  await lab.spawnAtSwitch(["sh", "-ec", commands.join("\n")], title).waitForLog(/^ready$/);
}

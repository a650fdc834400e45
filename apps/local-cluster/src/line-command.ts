import { LINK_COUNT } from "./cluster-configuration.ts";

/** The commands of the prompt for a cluster whose nodes are numbered from 1. */
export interface Controls {
  readonly nodeCount: number;
  say(node: number, text: string): Promise<void>;
  kill(node: number): Promise<void>;
  stop(node: number): Promise<void>;
  startNode(node: number): Promise<void>;
  restart(node: number): Promise<void>;
  /** Nodes on different sides do not hear each other; every node is on exactly one side. */
  partition(sides: readonly (readonly number[])[]): void;
  /** Cuts one of the two networks that all nodes are on, or joins it again. */
  setLink(link: number, works: boolean): void;
  heal(): void;
  describe(): string[];
}

export const HELP = `Type a line and node 1 multicasts it; every node shows when it delivers it.
  2: text            multicast the text from node 2
  kill 3             kill node 3 (SIGKILL); the others must detect the failure
  stop 3             stop node 3 cleanly (SIGTERM); it notifies the others
  start 3            start node 3 again
  restart 3          start node 3, stopping it first if it is running
  partition 1 2 | 3  partition the network between the groups of nodes
  heal               remove all partitions and restore all links
  cut link 1         take link 1 down; the ring continues on link 0
  heal link 1        restore link 1
  members            show the ring and the group as each node sees them
  help               show this help
  quit               stop all nodes and exit (also exit, or Ctrl-D)`;

/**
 * Runs a typed command. A line that is not a command is sent as a message.
 * @returns the text to show, if any
 * @throws Error that says what is wrong
 */
export async function runCommand(line: string, cluster: Controls): Promise<string | undefined> {
  const text = line.trim();
  if (text === "members") return cluster.describe().join("\n");
  if (text === "help") return HELP;
  const [arg = "", ...rest] = text.split(/\s+/);
  const [, speaker, message] = /^(\d+):\s*(.*)$/s.exec(text) ?? [];
  const [, change, link = ""] = /^(cut|heal) link(?: +(\S+))?$/.exec(text) ?? [];
  if (speaker !== undefined) {
    const node = nodeNumber(speaker, cluster);
    if (message !== "") await cluster.say(node, message!);
  } else if (change !== undefined) cluster.setLink(linkNumber(link), change === "heal");
  else if (text === "heal") cluster.heal();
  else if (arg === "partition") cluster.partition(sidesOf(text.slice(arg.length), cluster));
  else if (arg === "kill" || arg === "stop" || arg === "start" || arg === "restart") {
    if (rest.length !== 1) throw new Error(`usage: ${arg} NODE`);
    await cluster[arg === "start" ? "startNode" : arg](nodeNumber(rest[0]!, cluster));
  } else if (text !== "") await cluster.say(1, text);
  return undefined;
}

function sidesOf(text: string, cluster: Controls): readonly (readonly number[])[] {
  const named = text
    .split("|")
    .map((side) => (side.match(/[^\s,]+/g) ?? []).map((arg) => nodeNumber(arg, cluster)));
  const seen = named.flat();
  const twice = seen.find((node, index) => seen.indexOf(node) !== index);
  if (twice !== undefined) throw new Error(`node ${twice} is listed twice`);
  const others = numbersTo(cluster.nodeCount).filter((node) => !seen.includes(node));
  const sides = [...named, others].filter((side) => side.length > 0);
  if (sides.length < 2) throw new Error("a partition needs at least two sides, as in: partition 1 2 | 3");
  return sides;
}

function linkNumber(arg: string): number {
  const link = /^\d$/.test(arg) ? Number(arg) : LINK_COUNT;
  if (link < LINK_COUNT) return link;
  throw new Error(`the link must be 0 or 1, but is "${arg}"`);
}

function nodeNumber(arg: string, { nodeCount }: Controls): number {
  const node = /^\d{1,3}$/.test(arg) ? Number(arg) : 0;
  if (node >= 1 && node <= nodeCount) return node;
  throw new Error(`the node must be between 1 and ${nodeCount}, but is "${arg}"`);
}

/** 1, 2, … count. */
export function numbersTo(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1);
}

/** Maps each node number to the nodes that it must not hear in the given partition. */
export function blockedBy(sides: readonly (readonly number[])[]): Map<number, number[]> {
  const all = sides.flat();
  return new Map(
    sides.flatMap((side) =>
      side.map((node): [number, number[]] => [node, all.filter((other) => !side.includes(other))]),
    ),
  );
}

import { LINK_COUNT } from "./cluster-configuration.ts";

/** The commands of the prompt for a cluster whose nodes are numbered from 1. */
export interface Controls {
  readonly nodeCount: number;
  say(node: number, text: string): Promise<void>;
  kill(node: number): Promise<void>;
  stop(node: number): Promise<void>;
  restart(node: number): Promise<void>;
  /** Nodes on different sides do not hear each other; every node is on exactly one side. */
  partition(sides: readonly (readonly number[])[]): void;
  /** Cuts one of the two networks that all nodes are on, or joins it again. */
  setLink(link: number, works: boolean): void;
  heal(): void;
  describe(): string[];
}

export const HELP = `Type a line and node 1 multicasts it; every node shows when it delivers it.
  2: text            node 2 says it
  kill 3             node 3 dies at once (SIGKILL); the others notice by the token timeout
  stop 3             node 3 leaves cleanly (SIGTERM); the others see it at once
  restart 3          node 3 starts again, after a clean stop if it runs
  partition 1 2 | 3  cut the network: nodes on different sides do not hear each other
  heal               join it again
  cut link 1         one of the two networks fails; the ring goes on over link 0, and nobody leaves
  heal link 1        it works again
  members            the members, the ring and the group as each node sees them
  help               these words
  quit               stop all nodes and leave (also Ctrl-D)`;

/**
 * Runs a typed command. A line that is not a command is sent as a message.
 * @returns the text to show, if any
 * @throws Error that says what is wrong
 */
export async function carryOut(line: string, cluster: Controls): Promise<string | undefined> {
  const text = line.trim();
  if (text === "members") return cluster.describe().join("\n");
  if (text === "help") return HELP;
  const [word = "", ...rest] = text.split(/\s+/);
  const [, speaker, words] = /^(\d+):\s*(.*)$/.exec(text) ?? [];
  const [, change, link = ""] = /^(cut|heal) link(?: +(\S+))?$/.exec(text) ?? [];
  if (speaker !== undefined) {
    const node = nodeNumber(speaker, cluster);
    if (words !== "") await cluster.say(node, words!);
  } else if (change !== undefined) cluster.setLink(linkNumber(link), change === "heal");
  else if (text === "heal") cluster.heal();
  else if (word === "partition") cluster.partition(sidesOf(text.slice(word.length), cluster));
  else if (word === "kill" || word === "stop" || word === "restart") {
    if (rest.length !== 1) throw new Error(`${word} takes one node: ${word} ${cluster.nodeCount}`);
    await cluster[word](nodeNumber(rest[0]!, cluster));
  } else if (text !== "") await cluster.say(1, text);
  return undefined;
}

function sidesOf(text: string, cluster: Controls): readonly (readonly number[])[] {
  const named = text
    .split("|")
    .map((side) => (side.match(/[^\s,]+/g) ?? []).map((word) => nodeNumber(word, cluster)));
  const seen = named.flat();
  const twice = seen.find((node, index) => seen.indexOf(node) !== index);
  if (twice !== undefined) throw new Error(`node ${twice} is named twice`);
  const others = numbersTo(cluster.nodeCount).filter((node) => !seen.includes(node));
  const sides = [...named, others].filter((side) => side.length > 0);
  if (sides.length < 2) throw new Error("partition takes sides: partition 1 2 | 3");
  return sides;
}

function linkNumber(word: string): number {
  const link = /^\d$/.test(word) ? Number(word) : LINK_COUNT;
  if (link < LINK_COUNT) return link;
  throw new Error(`there is no link ${word || "without a number"}: links are 0 and 1`);
}

function nodeNumber(word: string, { nodeCount }: Controls): number {
  const node = /^\d{1,3}$/.test(word) ? Number(word) : 0;
  if (node >= 1 && node <= nodeCount) return node;
  throw new Error(`there is no node ${word}: nodes are 1 to ${nodeCount}`);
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

import { expect } from "vitest";
import type { StressClient } from "../src/index.ts";
import { startStress } from "../src/index.ts";
import { Callbacks, departure, join, sorted, totem } from "./group-callbacks.ts";
import type { InteropCluster } from "./interop-cluster.ts";

/** Hosts that hear each other. */
type Side = readonly number[];

/** The processes of one group, on nodes that are partitioned and merged. */
export class PartitionedGroup {
  readonly callbacks = new Callbacks();
  readonly #cluster: InteropCluster;
  #sides: readonly Side[];
  #members: readonly StressClient[] = [];

  /** @param cluster a cluster whose nodes currently form one ring */
  constructor(cluster: InteropCluster) {
    this.#cluster = cluster;
    this.#sides = [cluster.numbers];
  }

  /** The members on these hosts, by node and pid. */
  on(hosts: Side): StressClient[] {
    return this.#members.filter(({ nodeId }) => hosts.includes(nodeId));
  }

  /** Joins another process, and checks that its side is notified. */
  async enter(host: number): Promise<StressClient> {
    const cluster = this.#cluster;
    const one = await startStress(cluster.lab.host(host), cluster.clientKind(host), {
      group: "g",
      seed: host,
    });
    const side = this.#sideOf(host);
    const others = this.on(side);
    this.#members = sorted([...this.#members, one]);
    const change = join(this.on(side), [one], "join");
    await this.callbacks.expect(others, change);
    await this.callbacks.expect([one], change, totem(this.#cluster, ...side));
    return one;
  }

  /** Kills a process, and checks that its side is notified. */
  async kill(one: StressClient): Promise<void> {
    this.#members = this.#members.filter((member) => member !== one);
    await one.kill();
    const rest = this.on(this.#sideOf(one.nodeId));
    await this.callbacks.expect(rest, departure(rest, [one], "procDown"));
  }

  /**
   * Waits until these rings have formed. Checks that every member was notified which processes left and joined with
   * their nodes, and that each ring delivered the joinlists in one order.
   */
  async expectRings(...sides: readonly Side[]): Promise<void> {
    const merges = new Map<string, StressClient[][]>();
    for (const side of sides) await this.#cluster.waitForRing(side);
    for (const side of sides)
      for (const one of this.on(side)) {
        let before = this.#sideOf(one.nodeId);
        // Several rings may have formed on the way. Each reports the changes since the previous one.
        for (const events of byRing(await this.callbacks.until(one, totem(this.#cluster, ...side)))) {
          const ring = events.at(-1)!;
          const nodes = ring.split(" ").slice(2).map(Number);
          const back = this.#joined(events);
          expect(events, one.process.title).toEqual([...this.#changes(before, nodes, back), ring]);
          merges.set(ring, [...(merges.get(ring) ?? []), back]);
          before = nodes;
        }
      }
    for (const lists of merges.values()) this.#expectOneJoinlistOrder(lists);
    this.#sides = sides;
  }

  #sideOf(host: number): Side {
    return this.#sides.find((side) => side.includes(host))!;
  }

  /**
   * The callbacks that a member should get when its ring changes from `before` to `nodes`.
   * @param back the processes on the nodes that joined, in the order reported
   */
  #changes(before: Side, nodes: Side, back: readonly StressClient[]): string[] {
    const gone = this.on(before.filter((host) => !nodes.includes(host)));
    const come = this.on(nodes.filter((host) => !before.includes(host)));
    const stay = this.on(nodes.filter((host) => before.includes(host)));
    expect(sorted(back)).toEqual(come);
    return [
      ...(gone.length > 0 ? [departure(stay, gone, "nodeDown")] : []),
      ...(come.length > 0 ? [join(this.on(nodes), back, "nodeUp")] : []),
    ];
  }

  /** The processes in the lists of those that joined. */
  #joined(lines: readonly string[]): StressClient[] {
    const addresses = lines.flatMap((line) => / joined (.*)$/.exec(line)?.[1]?.split(" ") ?? []);
    return addresses.flatMap((text) => this.#members.filter(({ address }) => text.startsWith(`${address}:`)));
  }

  /**
   * Checks that all nodes delivered the joinlists in one order. A list of joined processes has the other nodes in the
   * reverse of that order, and within a node the highest pid first.
   */
  #expectOneJoinlistOrder(lists: readonly StressClient[][]): void {
    const pairs = new Set<string>();
    for (const list of lists) {
      const nodes = [...new Set(list.map(({ nodeId }) => nodeId))];
      expect(list).toEqual(nodes.flatMap((node) => this.on([node]).reverse()));
      for (const [i, later] of nodes.entries())
        for (const earlier of nodes.slice(0, i)) {
          expect(pairs, "two orders of joinlists").not.toContain(`${later} ${earlier}`);
          pairs.add(`${earlier} ${later}`);
        }
    }
  }
}

/** Splits callbacks after each ring change. */
function byRing(lines: readonly string[]): string[][] {
  const parts: string[][] = [[]];
  for (const line of lines) {
    parts.at(-1)!.push(line);
    if (line.startsWith("configuration ")) parts.push([]);
  }
  return parts.slice(0, -1);
}

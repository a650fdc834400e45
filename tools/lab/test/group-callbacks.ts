import { expect } from "vitest";
import type { StressClient } from "../src/index.ts";
import type { InteropCluster } from "./interop-cluster.ts";

/** Why a process joined or left (spec services-cpg-sam 6). */
const REASON = { join: 1, leave: 2, nodeDown: 3, nodeUp: 4, procDown: 5 } as const;

type Reason = keyof typeof REASON;

/** The process list's order: by node, then by pid. */
export function sorted(clients: readonly StressClient[]): StressClient[] {
  return [...clients].sort((a, b) => a.nodeId - b.nodeId || a.pid - b.pid);
}

/** `address:reason` of each, as the lists of those that left or joined have them. */
export function withReason(clients: readonly StressClient[], reason: Reason): string[] {
  return clients.map(({ address }) => `${address}:${REASON[reason]}`);
}

function confchg(members: readonly StressClient[], left: string[], joined: string[]): string {
  const addresses = sorted(members).map(({ address }) => address);
  return ["confchg members", ...addresses, "left", ...left, "joined", ...joined].join(" ");
}

/** "m[members] j[joined/reason]" of the scenario tables. */
export function join(members: readonly StressClient[], joined: readonly StressClient[], reason: Reason) {
  return confchg(members, [], withReason(joined, reason));
}

/** "m[members] l[left/reason]" of the scenario tables. */
export function departure(members: readonly StressClient[], left: readonly StressClient[], reason: Reason) {
  return confchg(members, withReason(sorted(left), reason), []);
}

/** "T[nodes]" of the scenario tables: the ring that the first one's daemon logged last. */
export function totem(cluster: InteropCluster, ...nodes: readonly number[]): string {
  const members = [...nodes].sort((a, b) => a - b);
  return ["configuration", cluster.node(nodes[0]!).ring.ringId, ...members].join(" ");
}

/** Checks the members' callbacks in order. Any callback that a test does not expect is a failure. */
export class Callbacks {
  readonly #readCount = new Map<StressClient, number>();

  /** Waits until each of the members has received this, and nothing else since the last call. */
  async expect(members: readonly StressClient[], ...lines: readonly string[]): Promise<void> {
    await Promise.all(
      members.map(async (member) => {
        const from = this.#readCount.get(member) ?? 0;
        const isThere = () => callbacks(member).length >= from + lines.length || undefined;
        await member.process.log.until(isThere, lines.join("\n"));
        const received = callbacks(member).slice(from);
        this.#readCount.set(member, from + received.length);
        expect(received, member.process.title).toEqual(lines);
      }),
    );
  }

  /** Waits for a callback. @returns what a member received since the last call, the callback included */
  async until(member: StressClient, line: string): Promise<string[]> {
    const from = this.#readCount.get(member) ?? 0;
    const find = () => callbacks(member).indexOf(line, from) + 1 || undefined;
    const end = await member.process.log.until(find, line);
    this.#readCount.set(member, end);
    return callbacks(member).slice(from, end);
  }
}

/** A client's output lines for messages, group changes and ring changes. */
function callbacks({ process }: StressClient): string[] {
  return process.log.lines.filter((line) => /^(message|confchg|configuration) /.test(line));
}

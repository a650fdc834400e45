import type { DaemonKind } from "../daemon-node.ts";
import type { Fault } from "./fault.ts";
import { type Said, Ward } from "./ward.ts";

export interface Played {
  readonly fault: Fault;
  readonly said: ReadonlyMap<number, Said>;
  readonly isRight: boolean;
}

/** Returns the faults that can be noticed with daemons of the given kind. */
export function playable(faults: readonly Fault[], kind: DaemonKind): readonly Fault[] {
  return faults.filter(({ needsOurDaemon }) => kind === "ts" || needsOurDaemon !== true);
}

/** Plays faults, grouped by the cluster that they need. @param tell called with one line for each fault */
export async function playFaults(
  faults: readonly Fault[],
  kind: DaemonKind,
  tell: (line: string) => void,
): Promise<readonly Played[]> {
  const played: Played[] = [];
  for (const name of new Set(faults.map(({ ward }) => ward))) {
    await using ward = await Ward.open(name, kind);
    for (const fault of faults.filter((one) => one.ward === name)) {
      const startedMs = performance.now();
      const said = await play(ward, fault);
      const isRight = [...said].every(([node, one]) => isNamed(fault, node, one));
      played.push({ fault, said, isRight });
      const answers = [...said].map(([node, { first, exitCode }]) => `${node}: ${first} (${exitCode})`);
      const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
      const wanted = isRight ? "" : `, wanted ${JSON.stringify(fault.named)}`;
      tell(`${isRight ? "right" : "WRONG"} ${seconds} s  ${fault.title}: ${answers.join(", ")}${wanted}`);
    }
  }
  return played;
}

/** Injects a fault, runs the doctor on each node that it names, and heals it. */
async function play(ward: Ward, fault: Fault): Promise<ReadonlyMap<number, Said>> {
  await fault.inject(ward);
  if (fault.remaining !== undefined) await ward.ring(fault.remaining);
  const nodes = Object.keys(fault.named).map(Number);
  const said = await Promise.all(
    nodes.map(async (node) => [node, await ward.ask(node, fault.userId)] as const),
  );
  await fault.heal(ward);
  if (ward.name !== "files") await ward.whole();
  return new Map(said);
}

/** Whether the doctor's answer is right. A healthy cluster may get advice, since the lab's machine is often busy. */
function isNamed({ named, says }: Fault, node: number, { first, text, exitCode }: Said): boolean {
  if (named[node] === "well") return exitCode === 0;
  return first === named[node] && (says === undefined || says.test(text));
}

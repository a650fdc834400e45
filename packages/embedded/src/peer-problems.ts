import { createHash } from "node:crypto";
import type { Names } from "./peer-status.ts";
import type { Problem } from "./problems.ts";

/** The lists as one instance sees them. */
interface Lists {
  readonly self: string;
  readonly option: Names;
  /** The voters, or this instance's list while there is no cluster. */
  readonly agreed: Names;
  readonly hasCluster: boolean;
  /** The list of the last `setPeers`. */
  readonly requested: Names | null;
  /** The list that each member of the ring wants. */
  readonly wishes: ReadonlyMap<string, Names>;
  /** The voters for which the ring waits. */
  readonly absent: Names;
}

const list = (names: Names) => names.join(", ");

/** Describes what is wrong with the lists of a ring's members. @returns the problems by id */
export function listProblems(lists: Lists): ReadonlyMap<string, Problem> {
  const { self, option, agreed, hasCluster, requested, wishes, absent } = lists;
  const problems = new Map<string, Problem>();
  for (const other of new Set([...wishes.values()].map(list))) {
    if (other === list(agreed)) continue;
    if (other === list(requested ?? [])) {
      problems.set("change", { text: `peers: setPeers waits for most of (${other}) to run.`, isQuiet: true });
      continue;
    }
    const names = [...wishes].flatMap(([name, wish]) => (list(wish) === other ? name : [])).sort();
    const text = `peers: the lists differ. ${hasCluster ? "The cluster" : "This instance"} has (${list(agreed)}), but ${list(names)} ${names.length === 1 ? "has" : "have"} (${other}). Give all instances the same list: it takes effect when most of both lists run with it. Or call setPeers.`;
    problems.set(`list.${createHash("sha256").update(other).digest("hex").slice(0, 8)}`, { text });
  }
  const wanted = wishes.get(self)!;
  if (!wanted.includes(self) && !agreed.includes(self)) {
    const text = `peers: setPeers has removed this instance from the list (${list(agreed)}), so it has no vote. Stop it.`;
    problems.set("removed", { text });
  } else if (list(option) !== list(wanted)) {
    const text = `peers: setPeers has replaced this option with (${list(wanted)}). Update the option to that list.`;
    problems.set("option", { text, isQuiet: true });
  }
  if (absent.length > 0)
    problems.set("absent", { text: `peers: waiting for ${list(absent.toSorted())}.`, isQuiet: true });
  return problems;
}

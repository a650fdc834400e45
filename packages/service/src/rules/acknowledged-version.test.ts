/**
 * Enumerates the small cases of the choice among differing copies.
 *
 * A *path* is a copy of the last round: one letter for the version of each position, from position 0 on. A *view* is
 * what the next round hears. A *history* adds what the nodes without intact files had really stored. Many histories
 * have the same view, and the decision must be right for all of them.
 */
import { isMajority } from "@corosync/engine/internal";
import { describe, expect, it } from "vitest";
import { decision, epochOf, member, plan, recordOf, votersOf } from "../../test/announcements.ts";
import type { Announced } from "../plan/round-facts.ts";
import { encodeChecksums } from "../protocol/checksums.ts";

/** A damaged journal may be any copy of the round. A node that has lost its journal still has its record. */
const CONDITIONS = ["intact", "damaged", "lost", "absent"] as const;
type Condition = (typeof CONDITIONS)[number];

interface Setting {
  /** The members of the last round. The other nodes have intact copies of an earlier round. */
  readonly members: readonly number[];
  readonly lists: readonly (readonly number[])[];
  readonly entries: number;
  /** True if the states may differ at position 0, as after an upgrade. */
  readonly forksAtStart?: boolean;
}

interface Seen {
  readonly nodeId: number;
  readonly condition: Condition;
  /** The empty string if the round hears of no copy. */
  readonly path: string;
}

const LETTERS = "abcde";
const upTo = (last: number) => Array.from({ length: last + 1 }, (_, at) => at);
function product<Value>(choices: readonly (readonly Value[])[]): Value[][] {
  return choices.reduce<Value[][]>(
    (heads, values) => heads.flatMap((head) => values.map((value) => [...head, value])),
    [[]],
  );
}

/** Returns the paths that follow the known paths, or that leave them at any position with the next free letter. */
function pathsFrom(prefix: string, known: readonly string[], setting: Setting): string[] {
  if (prefix.length > setting.entries) return [];
  const used = new Set(known.flatMap((path) => (path.startsWith(prefix) && path[prefix.length]) || []));
  const count = prefix === "" && !setting.forksAtStart ? 1 : used.size + 1;
  return [...LETTERS.slice(0, count)].flatMap((letter) => [
    prefix + letter,
    ...pathsFrom(prefix + letter, known, setting),
  ]);
}

/**
 * With one nodelist the members are interchangeable, so only the views that are in order are needed. The exception is
 * node 1 in a list of even length, which breaks a tie. In rounds of more than three, at most one journal is damaged, but
 * any number may be lost.
 */
function* viewsOf(setting: Setting, earlier: readonly Seen[] = []): Generator<readonly Seen[]> {
  const nodeId = setting.members[earlier.length];
  if (nodeId === undefined) return yield earlier;
  const isInterchangeable = setting.lists.length === 1 && (nodeId > 2 || setting.lists[0]!.length % 2 === 1);
  const previous = isInterchangeable ? earlier.at(-1) : undefined;
  const mayBeDamaged =
    setting.members.length <= 3 || earlier.every(({ condition }) => condition !== "damaged");
  const known = earlier.map(({ path }) => path);
  const conditions = CONDITIONS.slice(CONDITIONS.indexOf(previous?.condition ?? "intact"));
  for (const condition of conditions.filter((each) => mayBeDamaged || each !== "damaged"))
    for (const path of condition === "intact" || condition === "damaged"
      ? pathsFrom("", known, setting)
      : [""])
      if (condition !== previous?.condition || path >= previous.path)
        yield* viewsOf(setting, [...earlier, { nodeId, condition, path }]);
}

/** Returns the longest path that enough members have stored. Any two such sets of members overlap. */
function acknowledgedOf(stored: readonly string[], { members, lists }: Setting): string {
  let longest = "";
  for (const path of stored)
    for (let length = longest.length + 1; length <= path.length; length++) {
      const prefix = path.slice(0, length);
      const holders = members.filter((_, at) => stored[at]!.startsWith(prefix));
      if (holders.length === members.length || lists.every((list) => isMajority(votersOf(...list), holders)))
        longest = prefix;
    }
  return longest;
}

/** Returns the acknowledged path of each history. A node whose files are not intact may have stored any path. */
function outcomesOf(view: readonly Seen[], setting: Setting): string[] {
  const prefixes = view.flatMap(({ path }) => upTo(path.length).map((length) => path.slice(0, length)));
  const any = [...new Set([...prefixes, "other"])];
  const histories = product(view.map(({ condition, path }) => (condition === "intact" ? [path] : any)));
  return [...new Set(histories.map((stored) => acknowledgedOf(stored, setting)))];
}

/** Numbers the prefixes of the paths, so that only equal prefixes have equal checksums. */
const checksumOf = (prefix: string) => Number.parseInt(prefix, 36);

function announce(seen: Seen, setting: Setting, committed: number, isTrimmed: boolean): Announced {
  const { nodeId, condition, path } = seen;
  const voterLists = setting.lists.map((list) => votersOf(...list));
  const applied = path.length - 1;
  const record = recordOf({ voterLists, applied: condition === "intact" ? applied : setting.entries + 1 });
  const fields = { record, voters: voterLists[0]! };
  if (path === "") return member(nodeId, null, fields);
  const checksums = upTo(applied).map((position) => checksumOf(path.slice(0, position + 1)));
  return member(
    nodeId,
    { applied, committed, checksum: checksumOf(path), members: [...setting.members], voterLists },
    { ...fields, checksums: encodeChecksums(checksums.slice(isTrimmed ? committed : 0)) },
  );
}

function check(setting: Setting) {
  const { members, lists } = setting;
  const outsiders = [...new Set(lists.flat())].filter((nodeId) => !members.includes(nodeId));
  const earlier = outsiders.map((nodeId) =>
    member(nodeId, { epoch: epochOf(2) }, { voters: votersOf(...lists[0]!) }),
  );
  const counts = { served: 0, undecided: 0 };
  const faults: string[] = [];

  /** Returns the path from which the round serves without a loss report, or null. */
  function choose(present: readonly Seen[], committed: readonly number[], isTrimmed: boolean): string | null {
    const announced = present.map((seen, at) => announce(seen, setting, committed[at] ?? 0, isTrimmed));
    const result = decision([...announced, ...earlier]);
    if (result.type !== "serve" || result.copy.loss !== null) return null;
    return present.find(({ nodeId }) => nodeId === result.parts[0].sender)?.path ?? "";
  }

  for (const view of viewsOf(setting)) {
    const present = view.filter(({ condition }) => condition !== "absent");
    const intact = view.filter(({ condition }) => condition === "intact").map(({ nodeId }) => nodeId);
    // Nothing shows that a forced round has existed if none of its members has intact files.
    if (intact.length === 0) continue;
    if (!lists.every((list) => isMajority(votersOf(...list), [...intact, ...outsiders]))) {
      if (choose(present, [], false) !== null) faults.push(`serves a minority: ${JSON.stringify(view)}`);
      continue;
    }
    const outcomes = outcomesOf(view, setting);
    const isTrue = (outcome: string, path: string, position: number) =>
      position === 0 || outcome.startsWith(path.slice(0, position + 1));
    const positions = present.map(({ path }) =>
      upTo(Math.max(0, path.length - 1)).filter((at) => outcomes.some((each) => isTrue(each, path, at))),
    );
    for (const committed of product(positions)) {
      const possible = outcomes.filter((outcome) =>
        present.every(({ path }, at) => isTrue(outcome, path, committed[at]!)),
      );
      if (possible.length === 0) continue;
      const isSafe = (path: string) => possible.every((outcome) => path.startsWith(outcome));
      // A node may keep more checksums than it needs.
      for (const isTrimmed of members.length <= 3 ? [true, false] : [true]) {
        const chosen = choose(present, committed, isTrimmed);
        counts[chosen === null ? "undecided" : "served"]++;
        const isRight = chosen === null ? !present.some(({ path }) => isSafe(path)) : isSafe(chosen);
        if (!isRight) faults.push(JSON.stringify({ view, committed, isTrimmed, chosen, possible }));
      }
    }
  }
  return { counts, faults };
}

describe("a round serves from a copy with all acknowledged versions, and waits only if no copy is sure to have them", () => {
  const all = (...nodeIds: number[]) => ({ members: nodeIds, lists: [nodeIds] });

  it.for<[string, Setting, mayWait: boolean]>([
    ["3 nodes and 3 entries", { ...all(1, 2, 3), entries: 3 }, true],
    ["3 nodes that may differ from the start", { ...all(1, 2, 3), entries: 2, forksAtStart: true }, true],
    ["4 nodes", { ...all(1, 2, 3, 4), entries: 2 }, true],
    ["5 nodes", { ...all(1, 2, 3, 4, 5), entries: 2 }, true],
    ["2 of 3 nodes", { ...all(1, 2, 3), members: [1, 2], entries: 3 }, false],
    ["4 of 5 nodes", { ...all(1, 2, 3, 4, 5), members: [1, 2, 3, 4], entries: 2 }, true],
    ["2 of 5 nodes after a forced start", { ...all(1, 2, 3, 4, 5), members: [1, 2], entries: 3 }, false],
    // Each majority of the former list includes node 1, so the copy of that node decides.
    [
      "a nodelist that has grown",
      {
        members: [1, 2, 3],
        lists: [
          [1, 2, 3],
          [1, 2],
        ],
        entries: 2,
      },
      false,
    ],
    [
      "a node that replaces another",
      {
        members: [1, 2, 3, 4],
        lists: [
          [2, 3, 4],
          [1, 2, 3],
        ],
        entries: 1,
      },
      true,
    ],
  ])("with %s", { tags: "slow" }, ([_, setting, mayWait]) => {
    const { counts, faults } = check(setting);
    expect(faults.slice(0, 3)).toEqual([]);
    expect(counts.served).toBeGreaterThan(0);
    expect(counts.undecided > 0).toBe(mayWait);
  });
});

it("a backup is chosen although a copy with another version is longer", () => {
  const setting = { members: [1, 2, 3], lists: [[1, 2, 3]], entries: 3 };
  const short = announce({ nodeId: 2, condition: "intact", path: "aa" }, setting, 0, false);
  const long = announce({ nodeId: 3, condition: "intact", path: "abaa" }, setting, 0, false);
  const loss = { epoch: epochOf(4, 2), text: "A backup has been restored." };
  const backup = { ...short, isForced: true, copy: { ...short.copy!, applied: 2, divergedOn: 2, loss } };
  expect(plan([backup, long]).parts).toMatchObject([{ sender: 2 }]);
});

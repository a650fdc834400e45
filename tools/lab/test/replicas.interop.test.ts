import { resolve } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { createLab, type DaemonKind, type Lab, type LabProcess } from "../src/index.ts";
import { runLinearizability } from "../src/linearizability/run.ts";

const MEMBER = resolve(import.meta.dirname, "../dist/replica-member.js");
const KINDS: readonly DaemonKind[] = ["c", "ts", "c"];
const ALL = [1, 2, 3];

/** Waits until another write of this member is acknowledged, which shows that the cluster is making progress. */
function goesOn(member: LabProcess): Promise<string> {
  return member.waitForLog(/^added/, { from: member.log.lines.length });
}

/** Starts a daemon and a writing member on each host. */
async function startAll(lab: Lab) {
  lab.writeConfig();
  const startDaemon = (host: number) => lab.host(host).start(KINDS[host - 1]!);
  for (const host of ALL) startDaemon(host);
  for (const host of ALL) await lab.node(host).waitForMembers(ALL);
  const members: LabProcess[] = [];
  const startMember = (host: number, name: string): LabProcess => {
    const member = lab.host(host).spawn([process.execPath, MEMBER, name], name);
    members.push(member);
    return member;
  };
  for (const host of ALL) startMember(host, `member${host}`);
  for (const member of members) await goesOn(member);
  return { members, startDaemon, startMember };
}

/** Checks that the living members, which have stopped writing, have one list with each acknowledged item once. */
async function expectOneList(members: readonly LabProcess[], livingCount: number): Promise<void> {
  const living = members.filter(({ running }) => running);
  expect(living).toHaveLength(livingCount);
  const lists = async () => new Set(await Promise.all(living.map((member) => member.ask("show", /^list /))));
  await waitFor(async () => expect((await lists()).size).toBe(1));
  const list: string[] = JSON.parse((await living[0]!.ask("show", /^list /)).slice(5));
  const there = new Set(list);
  expect(there.size).toBe(list.length);
  const added = members.flatMap(({ log }) => log.lines.filter((line) => line.startsWith("added ")));
  expect(added.length).toBeGreaterThan(100);
  expect(added.filter((line) => !there.has(line.slice(6)))).toEqual([]);
}

it("keeps replicas equal and every acknowledged write on C and our daemons, whatever is cut or killed", async () => {
  await using lab = await createLab();
  const { members, startDaemon, startMember } = await startAll(lab);
  const [one, two, three] = members;

  await lab.cut([1, 2], [3]);
  await Promise.all([lab.waitForRing([1, 2]), lab.waitForRing([3])]);
  await goesOn(one!);
  await lab.heal();
  await goesOn(three!);

  await two!.kill("SIGKILL");
  await goesOn(one!);
  // This rule only counts bytes.
  await lab.host(2).run(["iptables", "-w", "-A", "INPUT", "-p", "tcp"]);
  const again = startMember(2, "again2");
  await goesOn(again);
  const counters = await lab.host(2).run(["iptables", "-w", "-nvx", "-L", "INPUT", "1"]);
  expect(Number(counters.trim().split(/\s+/)[1]), "bytes of the state over TCP").toBeGreaterThan(900_000);

  await lab.node(1).process.kill("SIGKILL");
  await goesOn(three!);
  startDaemon(1);
  await goesOn(one!);

  for (const member of members) if (member.running) await member.ask("stop", /^stopped/);
  await expectOneList(members, 3);
});

it.each([
  ["on disk, on C and our daemons", KINDS, true],
  ["in memory, on our daemons", ["ts", "ts", "ts"], false],
] as const)(
  "has linearizable reads and writes under one fault of each kind, %s",
  async (_, kinds, storage) => {
    const result = await runLinearizability({ kinds, storage, seed: 1, seconds: 0, report: () => undefined });
    for (const { problems, reads, writes } of result.histories) {
      expect(problems).toEqual([]);
      expect(Math.min(reads, writes)).toBeGreaterThan(500);
    }
  },
);

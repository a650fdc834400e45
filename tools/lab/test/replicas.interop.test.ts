import { resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, it } from "vitest";
import { createLab, type DaemonKind, type LabProcess } from "../src/index.ts";

const MEMBER = resolve(import.meta.dirname, "../dist/replica-member.js");
const KINDS: readonly DaemonKind[] = ["c", "ts", "c"];
const ALL = [1, 2, 3];
/** Longer than the longest pause of a member between two attempts to reach its daemon, plus 3 s to join. */
const GIVEN_UP_MS = 5000;

it("keeps replicas equal and every acknowledged write on C and our daemons, whatever is cut or killed", async () => {
  await using lab = await createLab();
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
  /** Waits until another write of this member is acknowledged, which shows that the cluster is making progress. */
  const goesOn = (member: LabProcess) =>
    member.waitForLog(/^added/, { from: member.log.lines.length, timeoutMs: 30_000 });

  const [one, two, three] = ALL.map((host) => startMember(host, `member${host}`));
  for (const member of members) await goesOn(member);

  await lab.cut([1, 2], [3]);
  await pause(2000);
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
  // The killed member remains a voter until its timeout ends. Losing another one before then would leave no majority.
  await pause(GIVEN_UP_MS);

  await lab.node(1).process.kill("SIGKILL");
  await goesOn(three!);
  startDaemon(1);
  await goesOn(one!);

  const living = members.filter(({ running }) => running);
  for (const member of living) member.write("stop");
  for (const member of living) await member.waitForLog(/^stopped/);
  await pause(500);
  for (const member of living) member.write("show");
  const lists = await Promise.all(
    living.map(async (member) => JSON.parse((await member.waitForLog(/^list /)).slice(5)) as string[]),
  );
  expect(living).toHaveLength(3);
  for (const list of lists) expect(list).toEqual(lists[0]);
  const there = new Set(lists[0]);
  expect(there.size).toBe(lists[0]!.length);
  const added = members.flatMap(({ log }) => log.lines.filter((line) => line.startsWith("added ")));
  expect(added.length).toBeGreaterThan(100);
  for (const line of added) expect(there).toContain(line.slice(6));
});

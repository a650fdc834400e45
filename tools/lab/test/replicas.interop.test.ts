import { resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, it } from "vitest";
import { createLab, type DaemonKind, type Lab, type LabProcess } from "../src/index.ts";

const MEMBER = resolve(import.meta.dirname, "../dist/replica-member.js");
const KINDS: readonly DaemonKind[] = ["c", "ts", "c"];
const ALL = [1, 2, 3];
/** Longer than the longest pause of a member between two attempts to reach its daemon, plus 3 s to join. */
const GIVEN_UP_MS = 5000;
/** Shorter than the time between two comparisons of states, which would repair replicas that differ. */
const SOON = { timeout: 3000 };

/** Types a line, and waits for the next output that matches. */
function ask(member: LabProcess, line: string, answer: RegExp): Promise<string> {
  const from = member.log.lines.length;
  member.write(line);
  return member.waitForLog(answer, { from, timeoutMs: 30_000 });
}

/** Waits until another write of this member is acknowledged, which shows that the cluster is making progress. */
function goesOn(member: LabProcess): Promise<string> {
  return member.waitForLog(/^added/, { from: member.log.lines.length, timeoutMs: 30_000 });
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
  const lists = async () => new Set(await Promise.all(living.map((member) => ask(member, "show", /^list /))));
  await expect.poll(async () => (await lists()).size, SOON).toBe(1);
  const list: string[] = JSON.parse((await ask(living[0]!, "show", /^list /)).slice(5));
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

  for (const member of members) if (member.running) await ask(member, "stop", /^stopped/);
  await expectOneList(members, 3);
});

it("loses no write of a sole writer whose lines are blocked, or which is stopped, cut off or killed", async () => {
  await using lab = await createLab();
  const { members } = await startAll(lab);
  const [one, two, three] = members as [LabProcess, LabProcess, LabProcess];
  const firewall = (host: number, words: string) => lab.host(host).run(`iptables -w ${words}`.split(" "));
  /** Waits until a host has sent more short TCP packets with data than handshakes and transfers explain. */
  const playsSolo = async (host: number) => {
    await firewall(host, "-t mangle -I OUTPUT -p tcp -m length --length 100:300");
    const packets = async () => Number.parseInt(await firewall(host, "-t mangle -nvx -L OUTPUT 1"), 10);
    await expect.poll(packets, { timeout: 30_000 }).toBeGreaterThan(200);
  };
  for (const member of [two, three]) await ask(member, "stop", /^stopped/);

  await playsSolo(1);
  await firewall(1, "-t raw -A PREROUTING -p tcp -j DROP");
  await one.errors.waitFor(/list is written through the ring, which is slower: not all members connected/);
  await goesOn(one);
  await firewall(1, "-t raw -F");

  await playsSolo(1);
  process.kill(one.pid, "SIGSTOP");
  await ask(two, "write", /^added/);
  process.kill(one.pid, "SIGCONT");
  await ask(one, "stop", /^stopped/);

  await playsSolo(2);
  await lab.cut([1, 3], [2]);
  await ask(three, "write", /^added/);
  await lab.heal();
  await ask(two, "stop", /^stopped/);

  await playsSolo(3);
  await three.kill("SIGKILL");
  await ask(one, "write", /^added/);
  await ask(one, "stop", /^stopped/);
  await expectOneList(members, 2);
});

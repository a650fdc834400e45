import { describe, expect, it } from "vitest";
import { type Bank, type BankOptions, BankRing, bank, onAllNodes } from "./bank-ring.ts";

const PROBLEM = "Pending timers need commands that not all nodes have: expire.";
const expire = ({ lines }: Bank, line: string) => void lines.push(`expired ${line}`);
const RENAMED: BankOptions = { version: 2, timerCommands: { lapse: expire } };

async function restartWith(ring: BankRing, options: BankOptions): Promise<void> {
  await ring.stop(1, 2, 3);
  ring.crashAll(bank(options));
}

/** Sets two timers for the command `expire` and a later one for `note`, and then upgrades all nodes. */
async function upgradedTo(options: BankOptions): Promise<BankRing> {
  const ring = BankRing.of({ timerCommands: { expire } });
  const teller = ring.teller(1);
  await teller.later({ key: "b", ms: 100, command: "expire", argument: "first" });
  await teller.later({ key: "a", ms: 200, command: "expire", argument: "second" });
  await teller.later({ key: "c", ms: 300, command: "note", argument: "other" });
  await restartWith(ring, options);
  return ring;
}

const problems = (ring: BankRing) => ring.nodeIds.map((nodeId) => ring.status(nodeId, "problem"));

describe("timers whose command an upgrade has renamed", () => {
  it("are reported before they are due, and neither block other timers nor cause further ticks", async () => {
    const ring = await upgradedTo(RENAMED);
    expect(problems(ring)).toEqual(onAllNodes(expect.stringContaining(PROBLEM)));
    ring.run(1000);
    const ticks = ring.messages(1, "tick").length;
    ring.run(5000);
    expect([await ring.allLines(), ring.messages(1, "tick").length]).toEqual([onAllNodes(["other"]), ticks]);
  });

  it("survive a replay and a state transfer, and run in their order when the command is back", async () => {
    const ring = await upgradedTo(RENAMED);
    ring.run(1000);
    ring.crashAll(bank(RENAMED));
    ring.start(3, { service: bank(RENAMED), hasLostDisk: true });
    ring.form(1, 2, 3);
    expect(ring.status(3, "problem")).toContain(PROBLEM);
    await restartWith(ring, { version: 2, timerCommands: { expire, lapse: expire } });
    ring.run(1000);
    expect(await ring.allLines()).toEqual(onAllNodes(["other", "expired first", "expired second"]));
    expect(problems(ring)).toEqual(onAllNodes(undefined));
  });

  it("are no problem once a command has cancelled or replaced all of them", async () => {
    const ring = await upgradedTo(RENAMED);
    ring.run(1000);
    expect(await ring.teller(1).cancel("a")).toBe(true);
    expect(ring.status(1, "problem")).toContain(PROBLEM);
    await ring.teller(1).later({ key: "b", ms: 100, command: "lapse", argument: "again" });
    expect(problems(ring)).toEqual(onAllNodes(undefined));
    await restartWith(ring, { version: 2, timerCommands: { expire, lapse: expire } });
    ring.run(1000);
    expect(await ring.allLines()).toEqual(onAllNodes(["other", "expired again"]));
  });

  it("can be cancelled or replaced by the upgrade function", async () => {
    const ring = await upgradedTo({
      ...RENAMED,
      upgrades: {
        2: (state, { timers }) => {
          timers.cancel("a");
          timers.set("b", 100, "lapse", "migrated");
          return state;
        },
      },
    });
    expect(problems(ring)).toEqual(onAllNodes(undefined));
    ring.run(1000);
    expect(await ring.allLines()).toEqual(onAllNodes(["expired migrated", "other"]));
  });
});

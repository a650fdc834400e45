import { expect, it } from "vitest";
import { type Journal, JournalRing, journal } from "./journal-ring.ts";
import { startAgain } from "./recovery-steps.ts";

it("calls wait in a burst that exceeds the limits of the connection", async () => {
  const client = JournalRing.formed(journal(), [1]).on(1);
  const calls = Array.from({ length: 70_000 }, (_, index) => {
    const isCommand = index % 100 === 0;
    return isCommand ? client.add(index) : client.count();
  });
  await Promise.all(calls);
  expect(await client.count()).toBe(700);
});

it("a state of more than 256 MiB is reported within seconds, and survives a crash and a clean stop", async () => {
  const line = "x".repeat(2 ** 20);
  const grow = ({ lines }: Journal) => lines.push(...Array.from({ length: 257 }, () => line));
  const ring = JournalRing.formed(journal({ timerCommands: { grow } }), [1]);
  const expectReport = async () => {
    ring.run(2000);
    expect(ring.status(1, "problem")).toContain("The state is larger than its limit of 256 MiB");
    expect(await ring.on(1).count()).toBe(257);
  };
  await ring.on(1).later({ line: "grow", ms: 1, command: "grow" });
  await expectReport();
  await startAgain(ring, [1]);
  await expectReport();
  await ring.stop(1);
  ring.start(1, { service: journal({ timerCommands: { grow: () => undefined } }) });
  ring.form(1);
  await expectReport();
  for (let count = 0; count < 2; count++) await ring.on(1).removeLast();
  ring.run(2000);
  expect(ring.status(1, "problem")).toBeUndefined();
});

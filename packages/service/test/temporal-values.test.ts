import { expect, it } from "vitest";
import type { ServiceError } from "../src/index.ts";
import { backUp } from "./backup-steps.ts";
import { BankRing, onAllNodes, outcomeOf, turns } from "./bank-ring.ts";

const TEXT = "2027-01-08T13:00:00+01:00[Europe/Berlin][u-ca=hebrew]";
const due = Temporal.ZonedDateTime.from(TEXT);
const textsOf = (values: unknown[]) => values.map((value) => (value as Temporal.ZonedDateTime).toJSON());

it("a Temporal value passes through calls, events, timers, the journal and a backup", async () => {
  const ring = BankRing.of({ commands: { custom: ({ lines }) => lines.push(Temporal.Now.instant()) } });
  const events = await ring.events(3);
  const teller = ring.teller(1);
  await teller.add(due);
  await teller.later({ key: "a", ms: 500, command: "add", argument: due.toPlainDate() });
  ring.pass(250);
  await teller.custom();
  ring.run(1000);
  await turns();
  const expected = [TEXT, "1970-01-01T00:00:00.25Z", "2027-01-08[u-ca=hebrew]"];
  expect(textsOf(events)).toEqual([expected[0], expected[2]]);
  expect((await ring.allLines()).map(textsOf)).toEqual(onAllNodes(expected));
  expect(ring.errorCounts).toEqual(onAllNodes(0));

  ring.crashAll();
  expect((await ring.allLines()).map(textsOf)).toEqual(onAllNodes(expected));
  expect(textsOf((await ring.admin(1).show(["lines"])) as unknown[])).toEqual(expected);

  const target = BankRing.of();
  await target.admin(2).restore(await backUp(ring, 1));
  expect((await target.allLines()).map(textsOf)).toEqual(onAllNodes(expected));
});

it("an error's data may hold a Temporal value", async () => {
  const custom = () => {
    throw Object.assign(new Error("Too late."), { data: [due] });
  };
  const error = await outcomeOf(BankRing.of({ commands: { custom } }).teller(1).custom());
  expect(textsOf((error as ServiceError).data as unknown[])).toEqual([TEXT]);
});

it("an idempotency key tells two Temporal arguments apart", async () => {
  const teller = BankRing.of().teller(1);
  const note = (line: unknown) => teller.note(line, { idempotencyKey: "a" });
  expect([await note(due), await note(due)]).toEqual([1, 1]);
  await expect(note(due.withTimeZone("Europe/Paris"))).rejects.toThrow("CS_ERR_INVALID_PARAM");
});

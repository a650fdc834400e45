import { expect, it } from "vitest";
import { defineService } from "../define-service.ts";
import type { ServiceDefinition } from "./definition.ts";
import { outlineOf } from "./outline.ts";

const nothing = () => undefined;
const least: ServiceDefinition = { name: "jobs", id: 20, initial: () => ({}), commands: { add: nothing } };

it("an outline has the defaults of a definition", () => {
  expect(outlineOf(least)).toEqual({
    name: "jobs",
    id: 20,
    validated: [],
    version: 1,
    requireQuorum: false,
    waitsAfterLoss: false,
    hasCallerLeft: false,
    operations: ["add"],
    commands: ["add"],
    queries: [],
  });
});

it("an outline has the options of a definition, and the names of all its operations", () => {
  const outline = outlineOf({
    ...least,
    version: 2,
    requireQuorum: true,
    onLoss: "wait",
    callerLeft: nothing,
    timerCommands: { sweep: nothing },
    queries: { count: nothing },
  });
  expect(outline).toMatchObject({
    version: 2,
    requireQuorum: true,
    waitsAfterLoss: true,
    hasCallerLeft: true,
    operations: ["add", "sweep", "count"],
    commands: ["add"],
    queries: ["count"],
  });
});

it('a service with onLoss: "continue" does not wait after a loss', () => {
  expect(outlineOf({ ...least, requireQuorum: true, onLoss: "continue" }).waitsAfterLoss).toBe(false);
});

it.each(["Europe/Nowhere", "+01:00", "", 1])("the time zone %j is refused", (timeZone) => {
  const define = () => defineService({ ...least, requireQuorum: true, timeZone } as never);
  expect(define).toThrow('timeZone must be the name of a time zone, such as "Europe/Berlin"');
});

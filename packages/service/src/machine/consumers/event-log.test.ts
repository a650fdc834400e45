import * as fc from "fast-check";
import { expect, it } from "vitest";
import { formatEvent } from "../../protocol/consumer-requests.ts";
import { deserialize } from "../../values/state-slices.ts";
import { captureOf, type StoredSnapshot } from "../snapshot.ts";
import { emptySnapshot } from "../state-builder.ts";
import { changeLog, type EventLog, readEvents, statusOf } from "./event-log.ts";

const eventOf = (number: number) => formatEvent({ id: `epoch.${number}`, timeMs: number, text: "[1]" });
const step = fc.record({
  type: fc.constantFrom("event", "event", "join", "acknowledge", "remove"),
  name: fc.constantFrom("a", "b", "c"),
  index: fc.nat(3),
});

it("keeps exactly the events that some consumer has not acknowledged", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
      let log: EventLog | undefined;
      let last = 0;
      const pending = new Map<string, number[]>();
      for (const { type, name, index } of steps) {
        const number = pending.get(name)?.[index];
        if (type === "join") {
          log = changeLog(log, ["holder", name, "1.1.1"]);
          pending.getOrInsert(name, []);
        } else if (type === "event" && pending.size > 0) {
          log = changeLog(log, ["event", eventOf(++last)]);
          for (const numbers of pending.values()) numbers.push(last);
        } else if (type === "acknowledge" && number !== undefined) {
          log = changeLog(log, ["acknowledged", name, number]);
          pending.get(name)!.splice(0, index + 1);
        } else if (type === "remove" && pending.delete(name)) log = changeLog(log, ["removed", name]);
      }
      expect(new Set(log?.events.keys())).toEqual(new Set([...pending.values()].flat()));
      for (const [name, numbers] of pending)
        expect(readEvents(log, name, "1.1.1", null).events).toEqual(numbers.map(eventOf));
      for (const { events, bytes } of statusOf(log)) expect(bytes === 0).toBe(events === 0);
    }),
  );
});

it("is captured as it was when the capture began", () => {
  const eventLog = changeLog(undefined, ["holder", "a", null]);
  changeLog(eventLog, ["event", eventOf(1)]);
  const before = structuredClone(eventLog);
  const capture = captureOf({ ...emptySnapshot(0), eventLog });
  changeLog(eventLog, ["acknowledged", "a", 1]);
  changeLog(eventLog, ["event", eventOf(2)]);
  const slices: string[] = [];
  while (!capture.isComplete) slices.push(capture.nextSlice());
  expect((deserialize(slices.join("\n")) as StoredSnapshot).eventLog).toEqual(before);
});

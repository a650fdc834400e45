import { readFileSync } from "node:fs";
import { FORMATS } from "@corosync/engine";
import { expect, it } from "vitest";
import { EVENT, type Format, MESSAGE, REQUEST, STATUS_ANSWER } from "../src/protocol.ts";

/** A value for every field of every kind. */
const FIELDS = {
  ...{
    number: 1,
    waits: true,
    name: "näme",
    askedAtMs: 2,
    nodeId: 3,
    waiting: 4,
    token: 5n,
    durationMs: 6,
    client: 7,
  },
  ...{ leaseLeftMs: 8, ring: 9, position: 10n, lastGrantingRing: 11, highestToken: 12n, isQuorate: true },
  ...{ isIntact: false, leaseMs: 13, knownForMs: 14, leftMs: 15 },
};

it("writes and reads the recorded messages of format 1, which must not be recorded again", () => {
  const lines = Object.entries({ REQUEST, EVENT, MESSAGE, ANSWER: { status: STATUS_ANSWER } }).flatMap(
    ([group, kinds]) =>
      Object.entries(kinds as Record<string, Format<object>>).map(([kind, format]) => {
        const bytes = format.encode(FIELDS);
        expect(FIELDS).toMatchObject(format.decode(bytes));
        // This byte of a stamp is the newest format of the sender, not that of the message.
        if (bytes[5] === FORMATS.newest) bytes[5] = 1;
        return `${group}.${kind} ${Buffer.from(bytes).toString("hex")}\n`;
      }),
  );
  expect(lines.join("")).toBe(readFileSync(new URL("format-1.txt", import.meta.url), "utf8"));
});

import { describe, expect, it } from "vitest";
import { disagreements } from "./agreement.ts";
import type { ClientRecord } from "./history.ts";
import { StressHistory } from "./history.ts";

const JOINS = ["confchg members 1:10 left joined 1:10:1", "confchg members 1:10 2:20 left joined 2:20:1"];

function record(
  address: string,
  rings: string,
  lines: readonly string[],
  kind: "c" | "ts" = "ts",
): ClientRecord {
  const history = new StressHistory(`client ${address}`, address, lines).read();
  const expectedContent = (counter: number) => `${counter} 4 aa`;
  return { history, rings: rings.split(" "), expectedContent, kind, survived: true };
}

function messages(sender: string, ...counters: number[]): string[] {
  return counters.map((counter) => `message ${sender.replace(":", " ")} ${counter} 4 aa`);
}

function ring(id: string): string {
  return `configuration ${id} 1 2`;
}

/** Compares two clients that saw these events after the second one joined. */
function pair(left: readonly string[], right: readonly string[], rings = "1.4 1.8"): string[] {
  return disagreements([
    record("1:10", rings, [JOINS[0]!, ring("1.4"), JOINS[1]!, ...left]),
    record("2:20", rings, [JOINS[1]!, ring("1.4"), ...right]),
  ]);
}

describe("disagreements", () => {
  const all = [...messages("1:10", 0), ...messages("2:20", 0, 1), ring("1.8"), ...messages("1:10", 1)];

  it("finds none when all clients saw the same events since joining", () => {
    expect(pair(all, all)).toEqual([]);
    const early = record("1:10", "1.4", [JOINS[0]!, ring("1.4"), ...messages("1:10", 0, 1), JOINS[1]!]);
    const late = record("2:20", "1.4", [JOINS[1]!, ring("1.4")]);
    expect(disagreements([early, late])).toEqual([]);
  });

  it("compares from the join on, ignoring earlier rings that C reports", () => {
    const early = record("1:10", "1.4 1.8", [
      JOINS[0]!,
      ring("1.4"),
      ...messages("1:10", 0),
      JOINS[1]!,
      ring("1.8"),
    ]);
    const late = record("2:20", "2.4 1.4 1.8", [ring("2.4"), ring("1.4"), JOINS[1]!, ring("1.8")], "c");
    expect(disagreements([early, late])).toEqual([]);
  });

  it.each([
    ["another order", [...messages("2:20", 0), ...messages("1:10", 0), ...messages("2:20", 1)], /before/],
    ["a message missing at the end", [...messages("1:10", 0), ...messages("2:20", 0)], /1\.4 1\.8/],
    ["a message missing in between", [...messages("1:10", 0), ...messages("2:20", 1)], /follows -1/],
    [
      "a message twice",
      [...messages("1:10", 0, 0), ...messages("2:20", 0, 1)],
      /message 0 of 1:10 follows 0/,
    ],
    ["a changed message", ["message 1 10 0 4 bb", ...messages("2:20", 0, 1)], /"0 4 bb" instead of/],
  ])("finds %s", (_what, before, finding) => {
    const found = pair(all, [...before, ring("1.8"), ...messages("1:10", 1)]);
    expect(found.join("\n")).toMatch(finding);
  });

  it("can compare clients of C by order only", () => {
    const less = [JOINS[1]!, ring("1.4"), ...messages("2:20", 0), ring("1.8")];
    const records = (kind: "c" | "ts", lines: readonly string[]) => [
      record("1:10", "1.4 1.8", [JOINS[0]!, ring("1.4"), JOINS[1]!, ...all]),
      record("2:20", "1.4 1.8", lines, kind),
    ];
    const synchronyFindings = (found: readonly string[]) =>
      found.filter((finding) => finding.startsWith("between rings"));
    expect(synchronyFindings(disagreements(records("c", less), false))).toEqual([]);
    expect(synchronyFindings(disagreements(records("ts", less), false))).toHaveLength(1);
    const reversed = [JOINS[1]!, ring("1.4"), ...messages("2:20", 0), ...messages("1:10", 0), ring("1.8")];
    expect(disagreements(records("c", reversed), false).join()).toMatch(/before/);
  });

  it("allows nodes in different rings to see different messages, in one order", () => {
    const one = record("1:10", "1.4 1.8 1.c", [JOINS[0]!, ring("1.4"), JOINS[1]!, ...all.slice(0, 2)]);
    const other = record("2:20", "1.4 2.8 1.c", [JOINS[1]!, ring("1.4"), ...all.slice(0, 3)]);
    expect(disagreements([one, other])).toEqual([]);
  });

  it("allows a client to miss only a C sender's messages until it first hears it after a merge", () => {
    const meet = (kind: "c" | "ts", ...rest: string[]) => {
      const one = record("1:10", "1.4 1.8", [JOINS[0]!, ring("1.4"), ring("1.8"), ...rest], kind);
      const other = record("2:20", "2.4 1.8", [JOINS[1]!, ring("2.4"), ring("1.8"), ...messages("1:10", 2)]);
      return disagreements([one, other]).filter((finding) => finding.startsWith("between rings"));
    };
    expect(meet("ts", ...messages("1:10", 0, 1, 2))).toHaveLength(1);
    expect(meet("c", ...messages("1:10", 0, 1, 2))).toEqual([]);
    expect(meet("c", ...messages("1:10", 0, 1, 2, 3))).toHaveLength(1);
  });

  it("compares group changes with C only until a synchronization is aborted", () => {
    const change = "confchg members 1:10 left 2:20:3 joined";
    const compare = (rings: string, kind: "c" | "ts") =>
      disagreements([
        record("1:10", rings, [JOINS[0]!, ring("1.4"), JOINS[1]!, change, ring("1.c")]),
        record("2:20", rings, [JOINS[1]!, ring("1.4"), ring("1.c")], kind),
      ]);
    expect(compare("1.4 1.c", "c")).toHaveLength(1);
    expect(compare("1.4 1.8 1.c", "c")).toEqual([]);
    expect(compare("1.4 1.8 1.c", "ts")).toHaveLength(1);
  });

  it("allows C to drop messages from nodes without known group members", () => {
    const compare = (kind: "c" | "ts") =>
      disagreements([
        record("1:10", "1.4 1.8", [
          JOINS[0]!,
          ring("1.4"),
          JOINS[1]!,
          ...messages("3:30", 4, 5),
          ring("1.8"),
        ]),
        record("2:20", "1.4 1.8", [JOINS[1]!, ring("1.4"), ...messages("3:30", 4), ring("1.8")], kind),
        record("3:30", "1.4 3.8", []),
      ]);
    expect(compare("c")).toEqual([]);
    expect(compare("ts")).toHaveLength(1);
  });

  describe("when a message of a remaining sender is missing", () => {
    const [whole, holed] = [messages("1:10", 0, 1, 2), messages("1:10", 0, 2)];
    const compare = (sender: "c" | "ts", ...end: string[]) =>
      disagreements([
        record("1:10", "1.4 1.8", [JOINS[0]!, ring("1.4"), JOINS[1]!, ...whole, ...end], sender),
        record("2:20", "1.4 1.8", [JOINS[1]!, ring("1.4"), ...holed, ...end]),
      ]);

    it("allows it from a C node if the ring has ended", () => {
      expect(compare("c", ring("1.8"))).toEqual([]);
      expect(compare("ts", ring("1.8")).join("\n")).toMatch(/message 2 of 1:10 follows 0\n.*between rings/);
    });

    it("reports it if the ring has not ended", () => {
      expect(compare("c").join("\n")).toMatch(/message 2 of 1:10 follows 0\n.*between rings/);
    });
  });

  describe("when the sender is gone", () => {
    const lost = [
      ...messages("3:30", 1, 2),
      ...messages("1:10", 1),
      ...messages("3:30", 3),
      ...messages("2:20", 1),
    ];
    const first = [...messages("3:30", 0), ...messages("1:10", 0), ...messages("2:20", 0)];
    const next = "configuration 1.8 1 2";
    const compare = (kind: "c" | "ts", seen: readonly string[], left = " 3:30:3") =>
      disagreements([
        record("1:10", "1.4 1.8", [JOINS[0]!, ring3, JOINS[1]!, ...first, ...lost, down(left), next], kind),
        record("2:20", "1.4 1.8", [JOINS[1]!, ring3, ...first, ...seen, down(left), next]),
        record("3:30", "1.4 3.8", []),
      ]).filter((finding) => finding.startsWith("between rings"));
    const ring3 = "configuration 1.4 1 2 3";
    const down = (left: string) => `confchg members 1:10 2:20 left${left} joined`;
    const own = [...messages("1:10", 1), ...messages("2:20", 1)];

    it("allows C to lose a message and all later ones of that sender", () => {
      expect(compare("c", own)).toEqual([]);
      expect(compare("ts", own)).toHaveLength(1);
    });

    it("rejects that sender's messages after a loss, and any loss by our nodes", () => {
      expect(
        compare("c", [...messages("1:10", 1), ...messages("3:30", 3), ...messages("2:20", 1)]),
      ).toHaveLength(1);
      expect(compare("c", [...messages("3:30", 1, 2), ...messages("1:10", 1)])).toHaveLength(1);
    });
  });
});

import { describe, expect, it } from "vitest";
import { countRun, summary } from "./totals.mjs";

interface File {
  readonly status: string;
  readonly tests: readonly string[];
  readonly message?: string;
}

function report(...files: File[]): string {
  return JSON.stringify({
    testResults: files.map(({ status, tests, message = "" }, file) => ({
      name: `${file}.test.ts`,
      status,
      message,
      assertionResults: tests.map((test, index) => ({
        status: test,
        fullName: `test ${index}`,
        failureMessages: test === "failed" ? ["Error: 1 is\n  not 2"] : [],
      })),
    })),
  });
}

describe("countRun", () => {
  it("adds up the tests of all files, and names those that failed", () => {
    const text = report(
      { status: "passed", tests: ["passed", "passed", "skipped"] },
      { status: "failed", tests: ["passed", "failed", "todo"] },
    );
    const failures = ["1.test.ts > test 1: Error: 1 is not 2"];
    expect(countRun(text, 1)).toEqual({ passed: 3, failures, skipped: 2 });
  });

  it("counts a file that did not load as a failure", () => {
    const text = report(
      { status: "failed", tests: [], message: "no such module" },
      { status: "passed", tests: ["passed"] },
    );
    expect(countRun(text, 1)).toEqual({ passed: 1, failures: ["0.test.ts: no such module"], skipped: 0 });
  });

  it("counts a failed hook behind passing tests as a failure", () => {
    expect(countRun(report({ status: "failed", tests: ["passed"] }), 1).failures).toEqual(["0.test.ts"]);
  });

  it("never turns a failing vitest into a passing run", () => {
    const failures = [expect.stringMatching(/^vitest exited with \d+, though no test failed/)];
    expect(countRun(report({ status: "passed", tests: ["passed"] }), 1)).toMatchObject({ failures });
    expect(countRun("", 1)).toMatchObject({ failures });
    expect(countRun("{", 137)).toMatchObject({ failures });
  });
});

describe("summary", () => {
  it("names each failure, and sums the runs", () => {
    const runs = [
      { passed: 2, failures: ["lint failed"], skipped: 0 },
      { passed: 3, failures: ["a.test.ts > adds: Error: 3"], skipped: 0 },
    ];
    expect(summary(runs)).toBe("failed: lint failed\nfailed: a.test.ts > adds: Error: 3\n5 passed, 2 failed");
  });

  it("mentions what was skipped", () => {
    expect(summary([{ passed: 2, failures: [], skipped: 4 }])).toBe("2 passed, 0 failed, 4 skipped");
  });
});

import { ConfigError } from "@corosync/config";
import { parseConfiguration } from "@corosync/config/internal";
import { SeededRandom } from "@corosync/simulator/seeded-random";
import { describe, expect, it } from "vitest";
import { generateFile } from "./generate.ts";

function outcome(seed: number): string {
  const main = { path: "f", content: generateFile(new SeededRandom(seed)) };
  try {
    parseConfiguration({ main, uidgid: [] }, { userId: () => 1, groupId: () => 1 });
    return "accepted";
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.message.replaceAll(/"[^"]*"|'[^']*'|\d+/g, "_");
  }
}

describe("generateFile", () => {
  it("gives the same file for the same seed, and others for others", () => {
    expect(generateFile(new SeededRandom(7))).toEqual(generateFile(new SeededRandom(7)));
    expect(generateFile(new SeededRandom(7))).not.toEqual(generateFile(new SeededRandom(8)));
  });

  it("makes files that the parser takes, and files with many different faults", { tags: "slow" }, () => {
    const outcomes = Array.from({ length: 300 }, (_, seed) => outcome(seed));
    expect(outcomes.filter((text) => text === "accepted").length).toBeGreaterThan(100);
    expect(new Set(outcomes).size).toBeGreaterThan(10);
  });
});

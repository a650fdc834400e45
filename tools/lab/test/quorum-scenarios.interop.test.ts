import { describe, expect, it } from "vitest";
import { playLive } from "./live-scenario.ts";
import { recordedValueCount, SCENARIO_LIMIT_MS, scenarioTitles } from "./votequorum-record.ts";

// The scenarios run concurrently, because their nodes mostly wait for token timeouts.
describe.concurrent("recorded scenarios of votequorum in mixed rings (spec services-quorum-cmap-cfg 8)", () => {
  it.each(scenarioTitles)("%s", { timeout: SCENARIO_LIMIT_MS }, async (title) => {
    expect(await playLive(title, "ts")).toBe(recordedValueCount(title));
  });
});

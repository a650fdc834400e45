import { describe, expect, it } from "vitest";
import { oneIn } from "./interop-cluster.ts";
import { playLive } from "./live-scenario.ts";
import { recordedValueCount, SCENARIO_LIMIT_MS, scenarioTitles } from "./votequorum-record.ts";

/** Each scenario, with either kind of daemon on host 1. The unit tests of votequorum replay all of them. */
const VARIANTS = scenarioTitles.flatMap((title) =>
  (["ts", "c"] as const).map((first) => [title, first] as const),
);

// The scenarios run concurrently, because their nodes mostly wait for token timeouts.
describe.concurrent("recorded scenarios of votequorum in mixed rings (spec services-quorum-cmap-cfg 8)", () => {
  it.each(oneIn(8, VARIANTS))(
    "%s, with %s on host 1",
    { timeout: SCENARIO_LIMIT_MS },
    async (title, first) => {
      expect(await playLive(title, first)).toBe(recordedValueCount(title));
    },
  );
});

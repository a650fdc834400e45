import { readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type { IcmapValue } from "@corosync/icmap";
import { plainValue } from "@corosync/icmap/internal";
import { assert, describe, expect, it } from "vitest";
import type { ConfigMap } from "../src/index.ts";
import { type ConfigCase, configCases } from "./config-cases.ts";
import { knownDifferences } from "./known-differences.ts";
import { outcomeOf, withoutProse } from "./printed-outcome.ts";

const COMPATIBILITY = new URL("../../../docs/administrators/compatibility-appendix.md", import.meta.url);

/** Keys that services write when they start, not the configuration. */
const SERVICE_KEYS =
  /^(runtime\.votequorum\.|resources\.(watchdog_timeout|.*\.(state|poll_period|current)) )/;

function printed([key, value]: [key: string, value: IcmapValue]): string {
  return `${key} (${value.type}) = ${plainValue(value)}`;
}

/** C has this key only since 3.1.10, so the recordings lack it. */
const LINK_PORT = /^runtime\.config\.totem\.interface\.\d\.mcastport /;

function keysOf(map: ConfigMap | null): string[] {
  if (map === null) return [];
  return [...map].map(printed).filter((line) => !SERVICE_KEYS.test(line) && !LINK_PORT.test(line));
}

const started = configCases.filter(({ start }) => start?.cmap);

/** Whether the outcome of a case, including its cmap keys, matches that of the C daemon. */
function isAsInC(configCase: ConfigCase): boolean {
  if (!isDeepStrictEqual(withoutProse(outcomeOf(configCase)), withoutProse(configCase.test))) return false;
  const cmap = configCase.start?.cmap?.filter((line) => !SERVICE_KEYS.test(line));
  if (cmap === undefined) return true;
  const { map } = outcomeOf(configCase, { testOnly: false });
  return keysOf(map).join("\n") === cmap.join("\n");
}

describe("the recorded configurations", () => {
  it("give the C daemon's results, except for the known differences", { tags: "slow" }, () => {
    const differing = configCases.filter((configCase) => !isAsInC(configCase)).map(({ id }) => id);
    expect(differing.sort()).toEqual(Object.keys(knownDifferences).sort());
  });

  it("differ from C only in ways that are documented", () => {
    const documentation = readFileSync(COMPATIBILITY, "utf8");
    for (const { documented } of Object.values(knownDifferences)) {
      expect(documentation).toContain(`\n| ${documented}`);
    }
  });

  it("are all there", () => {
    expect(configCases).toHaveLength(235);
    expect(started).toHaveLength(89);
  });

  it("include every known difference", () => {
    const ids = new Set(configCases.map(({ id }) => id));
    expect(Object.keys(knownDifferences).filter((id) => !ids.has(id))).toEqual([]);
  });

  it.each(configCases)("$id: exit code, line and kind of error of -t", (configCase) => {
    const outcome = outcomeOf(configCase);
    const ours = knownDifferences[configCase.id]?.outcome;
    if (ours === undefined) expect(withoutProse(outcome)).toEqual(withoutProse(configCase.test));
    else expect(outcome).toMatchObject(ours);
  });

  const startedAsInC = started.filter(({ id }) => knownDifferences[id]?.outcome === undefined);

  it.each(startedAsInC)("$id: cmap keys", (configCase) => {
    const { id, start } = configCase;
    assert(start?.cmap);
    const { exit, map } = outcomeOf(configCase, { testOnly: false });
    expect(exit).toBe(0);
    const recorded = start.cmap.filter((line) => !SERVICE_KEYS.test(line));
    const { added, missing } = knownDifferences[id]?.cmap ?? { added: [], missing: [] };
    const ours = keysOf(map);
    expect(ours.filter((line) => !recorded.includes(line))).toEqual(added);
    expect(recorded.filter((line) => !ours.includes(line))).toEqual(missing);
  });

  it("show the port of each knet link, as 3.1.10 does", () => {
    const configCase = configCases.find(({ id }) => id === "sem-link-gap");
    assert(configCase);
    const { map } = outcomeOf(configCase, { testOnly: false });
    expect([...(map ?? [])].map(printed).filter((line) => LINK_PORT.test(line))).toEqual([
      "runtime.config.totem.interface.0.mcastport (u16) = 5405",
      "runtime.config.totem.interface.3.mcastport (u16) = 5408",
    ]);
  });

  it("fail at startup on what -t does not check", () => {
    const priority = configCases.find(({ id }) => id === "sem-priority");
    assert(priority?.start);
    const { exit, log_beyond_baseline: lines } = priority.start;
    expect(withoutProse(outcomeOf(priority, { testOnly: false }))).toEqual(
      withoutProse({ exit, stderr: `${lines.join("\n")}\n` }),
    );
  });
});

import { ConfigError, type Configuration } from "@corosync/config";
import { Icmap } from "@corosync/icmap";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { storeConfiguration } from "../../src/config-map.ts";
import { filesOfOneNode } from "./generated-files.ts";
import { environmentOf, ReloadHarness, started } from "./reload-harness.ts";

const environment = environmentOf("g1", ["10.66.0.1"]);

/** Returns the keys and values, except those that hold the status of a reload. */
function contents(map: Icmap): Record<string, string> {
  const keys = [...map.keys()].filter((key) => !key.startsWith("config."));
  return Object.fromEntries(
    keys.map((key) => {
      const { type, bytes } = map.get(key) ?? expect.unreachable(`${key} is listed, but has no value`);
      return [key, `${type} ${Buffer.from(bytes).toString("hex")}`];
    }),
  );
}

/** Returns the state of a node started with this file, or the error that keeps it from starting. */
function restarted(file: string): { configuration: Configuration; map: Icmap } | ConfigError {
  try {
    const configuration = started(file, environment);
    const map = new Icmap();
    storeConfiguration(map, configuration.cmap);
    return { configuration, map };
  } catch (error) {
    if (error instanceof ConfigError) return error;
    throw error;
  }
}

/** The parts of a configuration that affect the ring, its log and its clients. */
function effects({ totem, members, links, logging, crypto, port, multicast, nodeId, quorum }: Configuration) {
  return { totem, members, links, logging, crypto, port, multicast, nodeId, quorum: [...quorum] };
}

describe("a reload", () => {
  it("gives the state that a restart gives, or leaves everything as it was", async () => {
    let reloads = 0;
    let refusals = 0;
    await fc.assert(
      fc.property(filesOfOneNode, ({ first, next }) => {
        if (restarted(first) instanceof ConfigError) return;
        const harness = new ReloadHarness(first, environment);
        for (const file of next) {
          const before = contents(harness.map);
          const { ok, unapplied } = harness.reload(file);
          const expected = restarted(file);
          expect(ok).toBe(!(expected instanceof ConfigError));
          if (expected instanceof ConfigError) {
            refusals++;
            expect(contents(harness.map)).toEqual(before);
            continue;
          }
          reloads++;
          expect(unapplied).toEqual([]);
          expect(contents(harness.map)).toEqual(contents(expected.map));
          expect(effects(harness.node.running)).toEqual(effects(expected.configuration));
          expect(harness.applied.at(-1)).toBe(harness.node.running);
        }
      }),
      { numRuns: 300, seed: 20 },
    );
    // Both outcomes must occur often.
    expect(reloads).toBeGreaterThan(100);
    expect(refusals).toBeGreaterThan(100);
  });

  it("of the file that it runs with changes nothing but the flags", async () => {
    await fc.assert(
      fc.property(filesOfOneNode, ({ first: file }) => {
        const expected = restarted(file);
        if (expected instanceof ConfigError) return;
        const harness = new ReloadHarness(file, environment);
        expect(harness.reload(file)).toEqual({ ok: true, unapplied: [] });
        expect(contents(harness.map)).toEqual(contents(expected.map));
      }),
      { numRuns: 100, seed: 4 },
    );
  });
});

import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { ReceiveWindow } from "./receive-window.ts";

interface Run {
  name: string;
  /** The sequence number and whether libknet delivered the message; for a fragment, also the count and its index. */
  steps: [number, 0 | 1, number?, number?][];
}

const { runs }: { runs: Run[] } = JSON.parse(
  readFileSync(new URL("../test/vectors/receive-window.json", import.meta.url), "utf8"),
);

describe("the receive window (spec knet 6)", () => {
  it.each(runs)("passes on what libknet passes on: $name", ({ steps }) => {
    const window = new ReceiveWindow();
    const differences = steps.flatMap(([sequence, delivered, fragments = 1, fragment = 0], step) => {
      const passed =
        fragments === 1
          ? window.takeMessage(sequence)
          : window.takeFragment(sequence, fragments, fragment, Uint8Array.of(fragment)) !== null;
      return passed === (delivered === 1) ? [] : [{ step, sequence, fragments, fragment, passed }];
    });
    expect(differences).toEqual([]);
    expect(steps.length).toBeGreaterThan(1000);
  });

  it("passes on messages again after the sender has restarted", () => {
    const window = new ReceiveWindow();
    expect([window.takeMessage(500), window.takeMessage(500)]).toEqual([true, false]);
    window.moveTo(0, true);
    expect([window.takeMessage(500), window.takeMessage(500)]).toEqual([true, false]);
  });
});

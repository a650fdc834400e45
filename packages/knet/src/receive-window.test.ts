import { readFileSync } from "node:fs";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Reassembly } from "./reassembly.ts";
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
  it.each(runs)("delivers the same messages as libknet: $name", ({ steps }) => {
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

  it("delivers messages again after the sender has restarted", () => {
    const window = new ReceiveWindow();
    expect([window.takeMessage(500), window.takeMessage(500)]).toEqual([true, false]);
    window.moveTo(0, true);
    expect([window.takeMessage(500), window.takeMessage(500)]).toEqual([true, false]);
  });

  it("throws an invariant violation instead of delivering a message twice", () => {
    const window = new ReceiveWindow();
    // No input can cause this, so inject a bug: the message is delivered during its own reassembly.
    const add = vi
      .spyOn(Reassembly.prototype, "add")
      .mockImplementation((sequence, _count, _index, payload) => {
        window.takeMessage(sequence);
        return payload;
      });
    onTestFinished(() => add.mockRestore());
    expect(() => window.takeFragment(7, 2, 1, Uint8Array.of(1))).toThrow(
      "invariant violated: message 7 is being delivered twice",
    );
  });
});

import { describe, expect, it } from "vitest";
import type { Sample } from "../src/exporter/page-state.ts";
import { EMPTY_VIEW, withUpdate } from "./live-view.ts";

const sample = (timeMs: number) => ({ timeMs }) as Sample;

describe("the page's view", () => {
  it("keeps the fields that an update omits", () => {
    const groups = { groups: [], complete: true };
    const before = withUpdate(EMPTY_VIEW, { error: null, groups, samples: [sample(1), sample(2)] });
    const after = withUpdate(before, { error: "no response within 5 s", samples: [sample(2), sample(3)] });
    expect(after).toEqual({
      ...EMPTY_VIEW,
      live: true,
      error: "no response within 5 s",
      groups,
      samples: [sample(1), sample(2), sample(3)],
    });
  });

  it("limits the number of samples", () => {
    let view = EMPTY_VIEW;
    for (let timeMs = 1; timeMs <= 1000; timeMs++)
      view = withUpdate(view, { error: null, samples: [sample(timeMs)] });
    expect([view.samples.length, view.samples[0]]).toEqual([600, sample(401)]);
  });
});

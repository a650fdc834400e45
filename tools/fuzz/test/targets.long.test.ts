import { describe, expect, it } from "vitest";
import { targets } from "../src/index.ts";

describe.each(targets.map((target) => [target.name, target] as const))("%s", (_, target) => {
  it("passes its seed inputs", () => {
    expect(target.seeds.length).toBeGreaterThan(0);
    for (const input of target.seeds) target.run(input);
  });
});

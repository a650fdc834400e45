import { expect, it } from "vitest";
import { diagnose } from "../src/doctor/diagnose.ts";
import { evidence } from "./doctor-evidence.ts";
import { node } from "./node-status.ts";

it("blames a name that does not resolve for a missing node, and not the file", () => {
  const nodes = { 3: node(3, { isMember: false }, [null]) };
  const { causes } = diagnose(evidence({ missing: [3], nodes }));
  expect(causes[0]?.name).toBe("name-unresolved");
  expect(causes[0]?.text).toMatch(/^On this node, a host name of node 3 \(n3\) does not resolve/);
});

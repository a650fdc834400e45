import { expect, it } from "vitest";
import { reportedQuorate, ringCount } from "./quorum-log.ts";

const ring = "notice  [QUORUM] Sync members[2]: 1 2";
const gained = "notice  [QUORUM] This node is within the primary component and will provide service.";
const lost =
  "notice  [QUORUM] This node is within the non-primary component and will NOT provide any services.";

it("knows whether a node was quorate at the end of each of its rings", () => {
  const lines = [ring, ring, gained, ring, "notice  [QUORUM] Members[2]: 1 2", lost];
  expect(ringCount(lines)).toBe(3);
  expect([1, 2, 3].map((number) => reportedQuorate(lines, number))).toEqual([false, true, false]);
  expect(reportedQuorate([...lines, gained], 3)).toBe(true);
});

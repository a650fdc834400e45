import type { TotemDriver } from "@corosync/totem";
import { expect, it } from "vitest";
import { workingLinks } from "./link-status.ts";

it("counts a link as working only if it is connected and not lossy", () => {
  const links = [
    { number: 0, connected: true, isLossy: true },
    undefined,
    { number: 2, connected: true, isLossy: false },
    { number: 3, connected: false, isLossy: false },
  ];
  const ring = {
    members: [1, 2, 3].map((nodeId) => ({ nodeId })),
    transport: { knet: { core: { hosts: new Map([[2, { links }]]) } } },
  };
  expect(workingLinks(ring as unknown as TotemDriver, 1)).toEqual({ 2: [2], 3: [] });
});

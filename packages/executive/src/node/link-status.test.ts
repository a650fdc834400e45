import type { TotemDriver } from "@corosync/totem/internal";
import { expect, it } from "vitest";
import { ringStatus, workingLinks } from "./link-status.ts";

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

it("lists only the links that are configured, when their numbers have a gap", () => {
  const ring = {
    members: [{ nodeId: 1, addresses: ["192.0.2.1", null, "198.51.100.1"] }],
    transport: { links: () => [] },
  };
  expect(ringStatus(ring as unknown as TotemDriver, 1)).toEqual([
    { name: "0 192.0.2.1", status: "n" },
    { name: "2 198.51.100.1", status: "n" },
  ]);
});

import { expect, it } from "vitest";
import { causesInOwnNetwork } from "../src/doctor/network-causes.ts";
import { device, evidence } from "./doctor-evidence.ts";

function causes(...addresses: string[]) {
  const members = addresses.map((address, index) => ({ nodeId: index + 1, address }));
  const links = [{ link: 0, port: 5405, localAddress: addresses[0]!, members }];
  const interfaces = [device({ name: "lo", addresses: ["127.0.0.1"] })];
  return causesInOwnNetwork(evidence({ settings: { links }, host: { interfaces } })).map(({ name }) => name);
}

it("accepts a cluster whose nodes are all on loopback", () => {
  expect(causes("127.0.0.1", "127.0.0.2")).toEqual([]);
  expect(causes("127.0.0.2", "127.0.0.1")).toEqual([]);
});

it("blames a loopback address when a node is on another machine", () => {
  expect(causes("127.0.1.1", "127.0.0.2", "192.0.2.3")).toEqual(["loopback-address"]);
});

import { describe, expect, it } from "vitest";
import type { InterfaceAddress } from "../evaluation/environment.ts";
import { localInterfaces } from "./host-environment.ts";
import { kernelInterfaces, parseInterfaces } from "./kernel-interfaces.ts";

const LISTING = [
  {
    ifname: "lo",
    flags: ["LOOPBACK", "UP"],
    addr_info: [
      { family: "inet", local: "127.0.0.1", prefixlen: 8 },
      { family: "inet6", local: "::1", prefixlen: 128 },
    ],
  },
  {},
  null,
  {
    ifname: "eth0",
    flags: ["BROADCAST"],
    operstate: "DOWN",
    addr_info: [
      { family: "inet", local: "10.66.0.1", prefixlen: 22 },
      { local: 5 },
      { local: "10.1.1.1" },
      {},
    ],
  },
];

describe("parseInterfaces", () => {
  it("gives addresses with masks, IPv4 first, of interfaces that are down too", () => {
    const short = parseInterfaces(LISTING).map(({ interfaceName, address, netmask, loopback }) => {
      return { interfaceName, address: address.text, netmask: netmask.text, loopback };
    });
    expect(short).toEqual([
      { interfaceName: "lo", address: "127.0.0.1", netmask: "255.0.0.0", loopback: true },
      { interfaceName: "eth0", address: "10.66.0.1", netmask: "255.255.252.0", loopback: false },
      {
        interfaceName: "lo",
        address: "::1",
        netmask: "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff",
        loopback: true,
      },
    ]);
  });

  it.each([{ listing: null }, { listing: {} }, { listing: "x" }, { listing: [1, "x", []] }])(
    "returns no interfaces for $listing",
    ({ listing }) => {
      expect(parseInterfaces(listing)).toEqual([]);
    },
  );
});

describe("kernelInterfaces", () => {
  it("returns null if the program is missing", async () => {
    expect(await kernelInterfaces("/nonexistent/ip")).toBeNull();
  });

  it("lists at least what Node shows", async () => {
    const texts = (list: readonly InterfaceAddress[]) => list.map(({ address }) => address.text);
    const shown = texts(localInterfaces());
    // If `ip` is missing, only the interfaces that Node shows are available.
    const listed = (await kernelInterfaces()) ?? localInterfaces();
    expect(texts(listed)).toEqual(expect.arrayContaining(shown));
  });
});

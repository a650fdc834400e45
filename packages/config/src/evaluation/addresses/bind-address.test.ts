import { describe, expect, it } from "vitest";
import { address } from "../../../test/ip-literal.ts";
import type { InterfaceAddress } from "../environment.ts";
import { findBindAddress } from "./bind-address.ts";

function own(interfaceName: string, text: string, netmask: string): InterfaceAddress {
  return {
    interfaceName,
    address: address(text),
    netmask: address(netmask),
    loopback: interfaceName === "lo",
    hostName: null,
  };
}

const interfaces = [
  own("lo", "127.0.0.1", "255.0.0.0"),
  own("eth0", "10.66.0.1", "255.255.255.0"),
  own("eth1", "10.66.0.7", "255.255.0.0"),
  own("eth0", "fd66::1", "ffff:ffff:ffff:ffff::"),
];

describe("findBindAddress", () => {
  it.each([
    { what: "the host's own address", wanted: "10.66.0.1", bound: "10.66.0.1" },
    { what: "an exact match before an earlier network", wanted: "10.66.0.7", bound: "10.66.0.7" },
    { what: "a network", wanted: "10.66.0.0", bound: "10.66.0.1" },
    { what: "another address of a network", wanted: "10.66.0.99", bound: "10.66.0.1" },
    { what: "the second network only", wanted: "10.66.9.9", bound: "10.66.0.7" },
    { what: "an IPv6 network", wanted: "fd66::", bound: "fd66::1" },
    { what: "the loopback address", wanted: "127.0.0.1", bound: "127.0.0.1" },
    { what: "another loopback address, as it is", wanted: "127.0.0.3", bound: "127.0.0.3" },
    { what: "the loopback interface for its network", wanted: "127.0.0.0", bound: "127.0.0.1" },
    { what: "no interface", wanted: "192.0.2.1", bound: undefined },
  ])("binds $what", ({ wanted, bound }) => {
    expect(findBindAddress(address(wanted), interfaces)?.text).toBe(bound);
  });

  it("does not invent loopback addresses without a loopback interface", () => {
    expect(findBindAddress(address("127.0.0.3"), interfaces.slice(1))).toBeNull();
  });
});

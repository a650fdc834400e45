import { describe, expect, it } from "vitest";
import { address } from "../../../test/ip-literal.ts";
import { parseConfiguration } from "../../parser/parse-configuration.ts";
import type { ConfigEnvironment } from "../environment.ts";
import { evaluate } from "../evaluate.ts";
import { type IpVersion, namesToResolve, resolveAddress } from "./name-resolution.ts";

const ID_OF_192_0_2_1 = 0xc0_00_02_01;
/** The names that the test resolver knows, with their addresses in order. */
const NAMES: Readonly<Record<string, readonly string[]>> = {
  four: ["192.0.2.4"],
  six: ["2001:db8::6"],
  both: ["2001:db8::1", "192.0.2.1"],
  reversed: ["192.0.2.2", "192.0.2.3", "2001:db8::2"],
};

const environment: ConfigEnvironment = {
  hostName: "both",
  interfaces: [],
  defaultKeyFile: "/key",
  defaultStateDirectory: "/state",
  resolve: (name) => (NAMES[name] ?? []).map(address),
  readKeyFile: () => ({ lengthBytes: 128 }),
  checkLogFile: () => null,
  checkDirectory: () => null,
};

describe("resolveAddress", () => {
  const rows = [
    { text: "four", ipv4: "192.0.2.4", ipv6: null, "ipv4-6": "192.0.2.4", "ipv6-4": "192.0.2.4" },
    { text: "six", ipv4: null, ipv6: "2001:db8::6", "ipv4-6": "2001:db8::6", "ipv6-4": "2001:db8::6" },
    { text: "both", ipv4: "192.0.2.1", ipv6: "2001:db8::1", "ipv4-6": "192.0.2.1", "ipv6-4": "2001:db8::1" },
    {
      text: "reversed",
      ipv4: "192.0.2.2",
      ipv6: "2001:db8::2",
      "ipv4-6": "192.0.2.2",
      "ipv6-4": "2001:db8::2",
    },
    { text: "nowhere", ipv4: null, ipv6: null, "ipv4-6": null, "ipv6-4": null },
    { text: "", ipv4: null, ipv6: null, "ipv4-6": null, "ipv6-4": null },
    {
      text: "198.51.100.1",
      ipv4: "198.51.100.1",
      ipv6: null,
      "ipv4-6": "198.51.100.1",
      "ipv6-4": "198.51.100.1",
    },
    { text: "fd00::1", ipv4: null, ipv6: "fd00::1", "ipv4-6": "fd00::1", "ipv6-4": "fd00::1" },
    {
      text: "::ffff:192.0.2.9",
      ipv4: "192.0.2.9",
      ipv6: "::ffff:192.0.2.9",
      "ipv4-6": "::ffff:192.0.2.9",
      "ipv6-4": "::ffff:192.0.2.9",
    },
  ];
  const versions: readonly IpVersion[] = ["ipv4", "ipv6", "ipv4-6", "ipv6-4"];

  it.each(rows)("resolves $text as each ip_version asks", (row) => {
    for (const version of versions)
      expect(resolveAddress(row.text, version, environment)?.text ?? null, version).toBe(row[version]);
  });
});

describe("names in a configuration", () => {
  const conf = (totem: string, ring: string) =>
    `totem {\nversion: 2\n${totem}\n}\nnodelist {\nnode {\nname: both\nnodeid: 1\nring0_addr: ${ring}\n}\n}\n`;
  const parsed = (text: string) =>
    parseConfiguration(
      { main: { path: "f", content: new TextEncoder().encode(text) }, uidgid: [] },
      { userId: () => null, groupId: () => null },
    );

  it.each([
    { totem: "transport: udpu", wanted: "2001:db8::1" },
    { totem: "transport: udp\ncluster_name: x", wanted: "192.0.2.1" },
    { totem: "transport: udp\ncluster_name: x\nip_version: ipv6", wanted: "2001:db8::1" },
    { totem: "transport: udpu\nip_version: ipv4-6", wanted: "192.0.2.1" },
    { totem: "transport: knet", wanted: "2001:db8::1" },
  ])("resolves a dual-stack name to $wanted (%#)", ({ totem, wanted }) => {
    const { configuration } = evaluate(parsed(conf(totem, "both")), environment);
    expect(configuration?.members).toMatchObject([{ nodeId: 1, address: wanted }]);
  });

  it("refuses a name that is of the other family only", () => {
    const { error } = evaluate(parsed(conf("transport: udpu\nip_version: ipv4", "six")), environment);
    expect(error?.message).toBe("Cannot resolve bindnet address 'six'");
  });

  it("takes node ids from the IPv4 address of a name, whatever ip_version prefers", () => {
    const text = conf("transport: udpu", "both").replace("nodeid: 1\n", "");
    const { configuration } = evaluate(parsed(text), environment);
    expect(configuration?.nodeId).toBe(ID_OF_192_0_2_1);
    const six = evaluate(parsed(text.replace("ring0_addr: both", "ring0_addr: six")), environment);
    expect(six.error?.message).toBe("This node has no nodeid, which IPv6 needs. Add one");
  });

  it("resolves each name once, and no numeric address", () => {
    const text = `totem {\ninterface {\nbindnetaddr: net\nmcastaddr: group\nmember {\nmemberaddr: other\n}\n}\n}\n`;
    const nodes =
      "nodelist {\nnode {\nring0_addr: both\nring1_addr: 192.0.2.1\nname: n\n}\nnode {\nring0_addr: both\n}\n}\n";
    const names = namesToResolve(parsed(text + nodes));
    expect([...names].sort()).toEqual(["both", "group", "net", "other"]);
  });
});

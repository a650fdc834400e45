import { describe, expect, it } from "vitest";
import { address } from "../../../test/ip-literal.ts";
import { parseConfiguration } from "../../parser/parse-configuration.ts";
import { evaluate } from "../evaluate.ts";

const NETWORKS = [
  { own: "10.66.0.1", netmask: "255.255.255.0" },
  { own: "198.51.100.1", netmask: "255.255.255.0" },
  { own: "fd66::1", netmask: "ffff:ffff:ffff:ffff::" },
];

function read(totem: string, more = "") {
  const text = `totem {\nversion: 2\n${totem}\n}\n${more}`;
  const main = { path: "corosync.conf", content: new TextEncoder().encode(text) };
  const accounts = { userId: () => null, groupId: () => null };
  return evaluate(parseConfiguration({ main, uidgid: [] }, accounts), {
    hostName: "one",
    interfaces: NETWORKS.map(({ own, netmask }) => ({
      interfaceName: "eth0",
      address: address(own),
      netmask: address(netmask),
      loopback: false,
      hostName: null,
    })),
    defaultKeyFile: "/keys/authkey",
    defaultStateDirectory: "/state",
    resolve: () => [],
    readKeyFile: () => ({ lengthBytes: 128 }),
    checkLogFile: () => null,
    checkDirectory: () => null,
  });
}

/** The automatic id of a node, which is its IPv4 address as a number. */
const idOf = (text: string) => Buffer.from(address(text).bytes).readUInt32BE();
const HIGH_BIT = 2 ** 31;

const ring = (bind: string, more = "") => `interface {\nringnumber: 0\nbindnetaddr: ${bind}\n${more}}`;
const MULTICAST = "mcastaddr: 239.255.1.1\nmcastport: 5405\n";
const SECOND_RING = ring("198.51.100.0", MULTICAST).replace("ringnumber: 0", "ringnumber: 1");

describe("a file of 2.x without nodelist", () => {
  it("is a multicast cluster with ids derived from addresses, encrypted by default", () => {
    const { configuration } = read(ring("10.66.0.0", MULTICAST));
    expect(configuration).toMatchObject({
      transport: "udp",
      nodeId: idOf("10.66.0.1"),
      localNode: null,
      membersListed: false,
      members: [{ nodeId: idOf("10.66.0.1"), address: "10.66.0.1" }],
      bindAddress: "10.66.0.1",
      wantedBindAddress: "10.66.0.0",
      port: 5405,
      multicast: { address: "239.255.1.1", ttl: 1, broadcast: false },
      crypto: { cipher: "aes256", hash: "sha1" },
      warnings: [
        "The file has no nodelist and is read as Corosync 2 reads it.",
        "Neither secauth nor crypto_cipher is set, so packets are encrypted with aes256, as in Corosync 2.",
        "Neither secauth nor crypto_hash is set, so packets are authenticated with sha1, as in Corosync 2.",
        "Describe the nodes in a nodelist only; see corosync.conf(5).",
      ],
    });
  });

  it.each([
    { keys: "secauth: off", cipher: "none", hash: "none" },
    { keys: "secauth: yes", cipher: "aes256", hash: "sha1" },
    { keys: "secauth: off\ncrypto_hash: sha512", cipher: "none", hash: "sha512" },
    { keys: "crypto_cipher: 3des", cipher: "3des", hash: "sha1" },
  ])("with $keys uses $cipher and $hash", ({ keys, cipher, hash }) => {
    const { configuration } = read(`${keys}\n${ring("10.66.0.0", MULTICAST)}`);
    expect(configuration?.crypto).toMatchObject({ cipher, hash });
  });

  it.each([
    ["crypto_cipher: none\ncrypto_hash: none", []],
    ["crypto_cipher: none", ["authenticated with sha1"]],
    ["crypto_cipher: 3des", ["authenticated with sha1"]],
    ["crypto_hash: sha512", ["encrypted with aes256"]],
  ])("with %j claims only the defaults that are in effect", (keys, claims) => {
    const { warnings } = read(`${keys}\n${ring("10.66.0.0", MULTICAST)}`).configuration!;
    expect(warnings.flatMap((text) => /packets are ([^,]*)/.exec(text)?.[1] ?? [])).toEqual(claims);
  });

  it.each([
    { bind: "198.51.100.0", keys: "", nodeId: idOf("198.51.100.1") },
    { bind: "198.51.100.0", keys: "clear_node_high_bit: yes\n", nodeId: idOf("198.51.100.1") - HIGH_BIT },
    { bind: "10.66.0.0", keys: "nodeid: 7\n", nodeId: 7 },
    { bind: "fd66::", keys: "nodeid: 8\nip_version: ipv6\ncluster_name: x\n", nodeId: 8, multicast: "" },
  ])("bindnetaddr $bind, $keys: node id $nodeId", ({ bind, keys, nodeId, multicast = MULTICAST }) => {
    const { configuration } = read(`secauth: off\n${keys}${ring(bind, multicast)}`);
    expect(configuration?.nodeId).toBe(nodeId);
  });

  it("uses IPv6 if bindnetaddr is such an address, as the example in C's corosync_overview(8) expects", () => {
    expect(read(`nodeid: 2\n${ring("fd66::1", "mcastaddr: ff05::1\n")}`).configuration).toMatchObject({
      ipVersion: "ipv6",
      nodeId: 2,
      bindAddress: "fd66::1",
      multicast: { address: "ff05::1" },
    });
  });

  it("takes the members of udpu from the interface section, with ids from their addresses", () => {
    const members = ["10.66.0.2", "10.66.0.1"].map((one) => `member {\nmemberaddr: ${one}\n}\n`).join("");
    const text = `transport: udpu\nsecauth: off\n${ring("10.66.0.0", members)}`;
    expect(read(text).configuration).toMatchObject({
      transport: "udpu",
      members: [
        { nodeId: idOf("10.66.0.1"), address: "10.66.0.1" },
        { nodeId: idOf("10.66.0.2"), address: "10.66.0.2" },
      ],
    });
  });

  it.each([
    {
      what: "an interface that is away",
      totem: ring("192.0.2.0", MULTICAST),
      message: "no address of this host is in the network of bindnetaddr '192.0.2.0'",
    },
    {
      what: "IPv6 without id",
      totem: `ip_version: ipv6\ncluster_name: x\n${ring("fd66::")}`,
      message: "This node has no nodeid, which IPv6 needs. Add one",
    },
    {
      what: "no group",
      totem: ring("10.66.0.0"),
      message: "parse error in config: Link 0: transport udp needs mcastaddr or cluster_name",
    },
    {
      what: "two rings",
      totem: `${ring("10.66.0.0", MULTICAST)}\n${SECOND_RING}`,
      message:
        "parse error in config: Without rrp_mode, one interface section is allowed, but the file has 2",
    },
    {
      what: "knet",
      totem: `transport: knet\n${ring("10.66.0.0")}`,
      message: "parse error in config: This host is not in the nodelist",
    },
    {
      what: "udpu without members",
      totem: `transport: udpu\n${ring("10.66.0.0")}`,
      message: "parse error in config: This host is not in the nodelist",
    },
  ])("is refused with $what", ({ totem, message }) => {
    expect(read(`secauth: off\n${totem}`).error?.message).toBe(message);
  });

  it("keeps ring 0 of redundant rings, whatever their order", () => {
    const found = read(
      `secauth: off\nrrp_mode: passive\n${SECOND_RING}\n${ring("10.66.0.0", MULTICAST)}`,
    ).configuration;
    expect(found?.links).toHaveLength(1);
    expect(found).toMatchObject({ bindAddress: "10.66.0.1" });
    expect(found?.warnings).toContain(
      "Redundant rings are no longer supported: only the interface section of ring 0 is used.",
    );
  });

  it("keeps ring 0 of redundant rings if the nodelist section is empty", () => {
    const totem = `secauth: off\nrrp_mode: passive\n${ring("10.66.0.0", MULTICAST)}\n${SECOND_RING}`;
    expect(read(totem, "nodelist {\n}\n").configuration).toMatchObject({ bindAddress: "10.66.0.1" });
  });

  it("does not take a nodelist for empty because a syntax error comes before its first key", () => {
    expect(() => read("crypto_cipher: 3des", "nodelist {\nnode {\nname one\n}\n}\n")).toThrow(
      /crypto_cipher/,
    );
  });

  it("names the keys that have no effect, with their lines", () => {
    const old =
      "compatibility: none\nservice {\nname: pacemaker\n}\nquorum {\nprovider: corosync_votequorum\n}\nown {\nkey: 1\n}\n";
    const found = read(`secauth: off\nrrp_mode: none\n${ring("10.66.0.0", MULTICAST)}`, old).configuration;
    expect(found?.unusedKeyWarnings).toEqual([
      "compatibility (corosync.conf:12) has no effect: obsolete setting for compatibility with Corosync 1.x",
      "service.name (corosync.conf:14) has no effect: obsolete setting that loaded a service in Corosync 1.x; the built-in services are always loaded",
      "totem.rrp_mode (corosync.conf:4) has no effect on the ring, but dlm_controld 4.2 reads it to choose between TCP and SCTP",
    ]);
  });
});

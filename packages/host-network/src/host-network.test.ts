import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { NetworkInterfaceInfo } from "node:os";
import { endianness, tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { findLocalAddress, isTentative, localAddresses } from "./addresses.ts";
import { hasStrictReversePath, listInterfaces, readFaultCounts } from "./interfaces.ts";
import { lookUpRoute, readHardwareAddresses, systemSearchPath } from "./iproute.ts";
import { type Kernel, SYSTEM_KERNEL } from "./kernel.ts";
import { isArpUnanswered, routeMtuBytes } from "./routes.ts";
import { boundUdpSockets, udpChecksumErrors } from "./sockets.ts";

const DEVICES = {
  lo: { flags: "0x9", operstate: "unknown", mtu: 65_536, ifindex: 1 },
  eth0: { flags: "0x1003", operstate: "up", mtu: 1500, ifindex: 2 },
  eth1: { flags: "0x1003", operstate: "lowerlayerdown", mtu: 9000, ifindex: 3 },
  eth2: { flags: "0x1002", operstate: "down", mtu: 1500, ifindex: 4 },
  dummy0: { flags: "0x83", operstate: "unknown", mtu: 1500, ifindex: 5 },
  wg0: { flags: "0x91", operstate: "unknown", mtu: 1420, ifindex: 6 },
};

const running = (address: string, netmask: string, internal = false) =>
  ({ address, netmask, internal }) as NetworkInterfaceInfo;

function route(name: string, network: string, mask: string, flags: string, metric = 0): string {
  const hex = (address: string) => {
    const bytes = Buffer.from(address.split(".").map(Number));
    return (endianness() === "LE" ? bytes.reverse() : bytes).toString("hex").toUpperCase();
  };
  return [name, hex(network), "00000000", flags, 0, 0, metric, hex(mask), 0, 0, 0].join("\t");
}

const ZERO = "0".repeat(32);
const FILES: Readonly<Record<string, string>> = {
  "/proc/net/dev": `Inter-|   Receive\n face |bytes\n${Object.keys(DEVICES)
    .map((name) => `  ${name}: 0 0\n`)
    .join("")}`,
  "/proc/net/route": [
    "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT",
    route("eth1", "0.0.0.0", "0.0.0.0", "0003", 200),
    route("eth0", "0.0.0.0", "0.0.0.0", "0003", 100),
    route("eth0", "10.0.0.0", "255.255.255.0", "0001"),
    route("eth1", "10.1.0.0", "255.255.252.0", "0001"),
    route("eth1", "10.9.0.3", "255.255.255.255", "0007"),
    route("*", "10.9.0.4", "255.255.255.255", "0205"),
  ].join("\n"),
  "/proc/net/fib_trie": `Main:
  +-- 10.0.0.0/8 2 0 2
     |-- 10.0.0.1
        /32 host LOCAL
     |-- 10.1.0.0
        /22 link UNICAST
     |-- 10.1.0.1
        /32 host LOCAL
     |-- 10.1.3.255
        /32 link BROADCAST
     |-- 10.2.0.1
        /32 host LOCAL
  |-- 127.0.0.0
     /8 host LOCAL
Local:
     |-- 10.1.0.1
        /32 host LOCAL
`,
  "/proc/net/if_inet6": [
    "fd000000000000000000000000000001 02 40 00 80     eth0",
    "fe800000000000000000000000000001 03 40 20 c0     eth1",
    "fd010000000000000000000000000001 03 30 00 c4     eth1",
  ].join("\n"),
  "/proc/net/ipv6_route": [
    `fd000000000000000000000000000000 40 ${ZERO} 00 ${ZERO} 00000100 00000001 00000000 00000001     eth0`,
    `fd000000000000000000000000000007 80 ${ZERO} 00 ${ZERO} 00000400 00000001 00000000 00000001      wg0`,
    `${ZERO} 00 ${ZERO} 00 ${ZERO} ffffffff 00000001 00000000 00200200       lo`,
  ].join("\n"),
  "/proc/net/arp": [
    "IP address       HW type     Flags       HW address            Mask     Device",
    "10.0.0.2         0x1         0x2         02:00:00:00:01:02     *        eth1",
    "10.0.0.2         0x1         0x0         00:00:00:00:00:00     *        eth0",
  ].join("\n"),
  "/proc/sys/net/ipv4/conf/all/rp_filter": "1\n",
  "/proc/sys/net/ipv4/conf/eth0/rp_filter": "0\n",
  "/proc/sys/net/ipv4/conf/eth1/rp_filter": "2\n",
  ...Object.fromEntries(
    Object.entries(DEVICES).flatMap(([name, files]) =>
      Object.entries(files).map(([file, value]) => [`/sys/class/net/${name}/${file}`, `${value}\n`]),
    ),
  ),
};

const LINUX: Kernel = {
  read: (path) => FILES[path] ?? null,
  runningInterfaces: () => ({
    lo: [running("127.0.0.1", "255.0.0.0", true), running("10.9.0.1", "255.255.255.255", true)],
    eth0: [running("10.0.0.1", "255.255.255.0"), running("fd00::1", "ffff:ffff:ffff:ffff::")],
    "eth0:1": [running("10.0.0.7", "255.255.255.128")],
    wg0: [running("100.64.0.1", "255.255.255.255")],
  }),
};
const WITHOUT_PROC: Kernel = { ...LINUX, read: () => null };

describe("addresses", () => {
  it("include those of interfaces that have no carrier or are disabled", () => {
    const texts = localAddresses(LINUX).map((one) => `${one.address}/${one.prefixBits} ${one.interfaceName}`);
    expect(texts).toEqual([
      "127.0.0.1/8 lo",
      "10.9.0.1/32 lo",
      "10.0.0.1/24 eth0",
      "fd00::1/64 eth0",
      "10.0.0.7/25 eth0",
      "100.64.0.1/32 wg0",
      "10.1.0.1/22 eth1",
      "10.2.0.1/32 null",
      "fe80::1/64 eth1",
      "fd01::1/48 eth1",
    ]);
  });

  it.each([
    ["10.1.0.1", "eth1"],
    ["fe80::1", "eth1"],
    ["127.3.0.1", "lo"],
    ["10.1.0.2", undefined],
  ])("are found one by one: %s on %s", (address, name) => {
    expect(findLocalAddress(address, LINUX)?.interfaceName).toBe(name);
  });

  it("belong to the oldest interface that has them, also after a VLAN with the same link-local address is added", () => {
    const vlan = "fe800000000000000000000000000001 10 40 20 80   eth1.7\n";
    const read = (path: string) => (path === "/proc/net/if_inet6" ? vlan + FILES[path] : LINUX.read(path));
    expect(findLocalAddress("fe80::1", { ...LINUX, read })?.interfaceName).toBe("eth1");
  });

  it("are tentative only while they cannot be bound", () => {
    expect(["fd00::1", "fe80::1", "fd01::1", "fd02::1"].filter((one) => isTentative(one, LINUX))).toEqual([
      "fe80::1",
    ]);
  });

  it("come from Node alone where there is no /proc", () => {
    expect(findLocalAddress("fd00::1", WITHOUT_PROC)?.interfaceName).toBe("eth0");
    expect(listInterfaces(WITHOUT_PROC).map(({ name }) => name)).toEqual(["lo", "eth0", "wg0"]);
  });
});

describe("interfaces", () => {
  it("tell a missing carrier from a disabled device", () => {
    const states = listInterfaces(LINUX).map(({ state }) => state);
    expect(states).toEqual(["up", "up", "no-carrier", "disabled", "up", "up"]);
  });

  it("only hold addresses if they are loopback or dummy devices, and not tunnels", () => {
    const holders = listInterfaces(LINUX).filter(({ isAddressHolder }) => isAddressHolder);
    expect(holders.map(({ name }) => name)).toEqual(["lo", "dummy0"]);
  });

  it("filter strictly if the larger of the two settings of rp_filter is 1", () => {
    expect(["eth0", "eth1"].map((name) => hasStrictReversePath(name, LINUX))).toEqual([true, false]);
  });
});

describe("the MTU of a route", () => {
  it.each([
    ["is that of an interface without carrier", "10.1.0.1", "10.1.0.2", 9000],
    ["from lo is that of the route with the lowest metric", "10.9.0.1", "10.9.0.2", 1500],
    ["from lo is that of the route with the longest prefix", "10.9.0.1", "10.9.0.3", 9000],
    ["from lo is unknown if the route discards packets", "10.9.0.1", "10.9.0.4", null],
    ["is that of the source's tunnel, which a policy rule may choose", "100.64.0.1", "100.64.0.2", 1420],
    ["is that of a tunnel that the table chooses", "fd00::1", "fd00::7", 1420],
    ["to a link-local address is that of the zone", "fe80::1", "fe80::2", 9000],
    ["within the machine is that of lo", "127.0.0.1", "127.0.0.2", 65_536],
  ])("%s", (_title, from, to, mtuBytes) => {
    expect(routeMtuBytes(from, to, LINUX)).toBe(mtuBytes);
  });
});

it("finds a neighbor that does not answer on one interface, although it is known on another", () => {
  expect(["eth0", "eth1", "eth2"].filter((name) => isArpUnanswered("10.0.0.2", name, LINUX))).toEqual([
    "eth0",
  ]);
});

it("does not take a missing source address for a missing route", async () => {
  expect(await lookUpRoute("192.0.2.77", "192.0.2.78", 5405)).toMatchObject({ kind: "unknown" });
});

/** Replaces the program `ip` with a shell script until the end of the test. */
function replaceIp(script: string): void {
  const folder = mkdtempSync(join(tmpdir(), "iproute-"));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  writeFileSync(join(folder, "ip"), `#!/bin/sh\n${script}`, { mode: 0o755 });
  vi.stubEnv("PATH", folder);
}

it("reads the hardware addresses of an interface and of its resolved neighbors", async () => {
  const [own, other] = ["02:00:00:00:00:01", "02:00:00:00:00:02"];
  const entries = [
    { dst: "10.0.0.2", lladdr: other },
    { dst: "fd00::2", lladdr: other },
    { dst: "10.0.0.3" },
  ];
  replaceIp(`case "$*" in
*"link show dev eth0") echo '[{ "address": "${own}" }]' ;;
*"neighbor show dev eth0") echo '${JSON.stringify(entries)}' ;;
*) exit 1 ;;
esac`);
  expect(await readHardwareAddresses("eth0")).toStrictEqual({
    own,
    neighbors: { "10.0.0.2": other, "fd00::2": other },
  });
  expect(await readHardwareAddresses("eth9")).toEqual({ own: null, neighbors: {} });
});

it.each([
  ["a member of a VRF", { ifname: "eth1", master: "red", linkinfo: { info_slave_kind: "vrf" } }, "vrf"],
  ["a VRF device", { ifname: "red", linkinfo: { info_kind: "vrf" } }, "vrf"],
  [
    "a port of a bridge",
    { ifname: "eth1", master: "br0", linkinfo: { info_slave_kind: "bridge" } },
    "unreachable",
  ],
])("the main table has no route from an address on %s", async (_title, device, kind) => {
  // Many kernels lack VRFs, so a script replaces the program.
  replaceIp(`case "$*" in *"-d address"*) echo '${JSON.stringify([{}, device])}'; exit; esac
echo "RTNETLINK answers: Network is unreachable" >&2; exit 2`);
  expect(await lookUpRoute("127.0.0.1", "192.0.2.78", 5405)).toEqual({
    kind,
    ...(kind === "vrf" && { name: "red" }),
  });
});

it("reads the addresses of UDP sockets as numbers in the machine's byte order", () => {
  const [loopback, first, last] =
    endianness() === "LE" ? ["0700007F", "000000FD", "01000000"] : ["7F000007", "FD000000", "00000001"];
  const tables: Record<string, string> = {
    "/proc/net/udp": `sl local_address\n 3: ${loopback}:007B 00000000:0000 07 00034000:00000100\n`,
    "/proc/net/udp6": `sl local_address\n 7: ${first}${"0".repeat(16)}${last}:151D ${ZERO}:0000 07 00000000:00000000\n`,
  };
  expect(boundUdpSockets({ ...LINUX, read: (path) => tables[path] ?? null })).toEqual([
    { address: "127.0.0.7", port: 123, unsentBytes: 212_992 },
    { address: "fd00::1", port: 5405, unsentBytes: 0 },
  ]);
  expect(boundUdpSockets(WITHOUT_PROC)).toEqual([]);
});

it("adds up the wrong UDP checksums of IPv4 and IPv6, but not those of other protocols", () => {
  const tables: Record<string, string> = {
    "/proc/net/snmp":
      "Tcp: InCsumErrors\nTcp: 100\nUdp: InErrors InCsumErrors\nUdp: 9 4\nUdpLite: InCsumErrors\nUdpLite: 200\n",
    "/proc/net/snmp6": "Icmp6InCsumErrors   \t300\nUdp6InCsumErrors    \t3\n",
  };
  expect(udpChecksumErrors({ ...LINUX, read: (path) => tables[path] ?? null })).toBe(7);
  expect(udpChecksumErrors(WITHOUT_PROC)).toBe(0);
});

describe("with many routes", () => {
  it("an address without carrier is still found", () => {
    const folder = mkdtempSync(join(tmpdir(), "routes-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const trie = "/proc/net/fib_trie";
    // The kernel prints about 120 bytes for each route.
    writeFileSync(
      join(folder, "trie"),
      "|-- 10.7.0.0\n/25 universe UNICAST\n".padStart(120).repeat(9000) + FILES[trie],
    );
    const read = (path: string) =>
      path === trie ? SYSTEM_KERNEL.read(join(folder, "trie")) : LINUX.read(path);
    expect(findLocalAddress("10.1.0.1", { ...LINUX, read })?.interfaceName).toBe("eth1");
  });

  it("the MTU costs one reading of the routes, and none of the slow fib_trie", () => {
    const read = vi.fn(LINUX.read);
    routeMtuBytes("10.0.0.1", "10.0.0.2", { ...LINUX, read });
    expect(read.mock.calls.flat().filter((path) => path.startsWith("/proc/"))).toEqual(["/proc/net/route"]);
  });
});

it("counts a device's errors and lost carriers, but not unknown protocols or its first carrier", () => {
  const files: Record<string, string> = {
    rx_errors: "2\n",
    tx_errors: "1\n",
    tx_packets: "9\n",
    rx_dropped: "70\n",
    carrier_up_count: "3\n",
  };
  const read = (path: string) => files[path.split("/").at(-1)!] ?? null;
  expect(readFaultCounts("eth0", { ...LINUX, read })).toEqual({
    packetErrors: 3,
    carrierLosses: 2,
    sentPackets: 9,
  });
});

it.each([
  ["", "/usr/bin:/bin:/usr/sbin:/sbin"],
  [".:/opt/bin::bin:", "/opt/bin:/usr/sbin:/sbin"],
])("looks for no program in the working directory if PATH is %j", (given, used) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("PATH", given);
  expect(systemSearchPath()).toBe(used);
});

import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import { type ConfigOptions, createLab, type DaemonOptions, type Host, type Lab } from "../src/index.ts";
import { toolCommand, WITHOUT_KOFFI } from "./node-tools.ts";

const INSTANCE = resolve(import.meta.dirname, "../dist/named-instance.js");
const FAST = { tokenTimeoutMs: 1000, totem: { downcheck: 100 } } as const;
const KNET = { ...FAST, transport: "knet", totem: { knet_pmtud_interval: 1 } } as const;
/** The IPv4, UDP and knet headers. */
const HEADER_BYTES = 54;

const ip = (host: Host, command: string) => host.run(["ip", ...command.split(" ")]);

/** Takes the carrier away, and makes the IPv6 address tentative: the lab's has skipped duplicate address detection. */
async function pullCable(host: Host): Promise<void> {
  await host.setCarrier("off");
  for (const change of ["del", "add"]) await ip(host, `address ${change} ${host.address6}/64 dev eth0`);
}

/** Replaces the address of each host on link 0 in all files. */
function useAddresses(lab: Lab, addressOf: (host: Host) => string): void {
  for (const host of lab.hosts) {
    let text = readFileSync(join(host.directory, "etc/corosync.conf"), "utf8");
    for (const one of lab.hosts) text = text.replace(`: ${one.address}\n`, `: ${addressOf(one)}\n`);
    host.writeEtc("corosync.conf", text);
  }
}

/** The MTU of link 0 to the other host, with all headers; NaN while the link is down. */
async function linkMtuBytes(host: Host): Promise<number> {
  const text = await host.run([...toolCommand("ts", "corosync-cfgtool"), "-n"]);
  return Number(/LINK: 0 .* connected mtu: (\d+)/.exec(text)?.[1]) + HEADER_BYTES;
}

async function fragmentsCreated(host: Host): Promise<number> {
  const lines = (await host.run(["cat", "/proc/net/snmp"])).split("\n").map((line) => line.split(" "));
  return Number(lines[1]![lines[0]!.indexOf("FragCreates")]);
}

describe.concurrent("a node whose cable is out at the start forms a ring alone, and joins later", () => {
  it.for<readonly [string, ConfigOptions, "kept" | "removed", DaemonOptions?]>([
    ["udpu", {}, "kept"],
    ["udpu over IPv6 without koffi", { family: "ipv6" }, "kept", { nodeArgs: WITHOUT_KOFFI }],
    ["udp", { transport: "udp" }, "kept"],
    ["udpu over IPv6, whose address is tentative", { family: "ipv6" }, "kept"],
    ["udp over IPv6, whose address is tentative", { transport: "udp", family: "ipv6" }, "kept"],
    ["udpu, whose address is missing", {}, "removed"],
    ["udp, whose address is missing", { transport: "udp" }, "removed"],
  ])("%s", async ([, config, address, options]) => {
    await using lab = await createLab(2);
    lab.writeConfig({ ...FAST, ...config });
    const host = lab.host(1);
    await pullCable(host);
    if (address === "removed") await ip(host, `address del ${host.address}/24 dev eth0`);
    lab.host(2).start("c");
    host.start("ts", { ...options, hostName: `${lab.name}1` });
    await lab.waitForRing([1]);

    await host.setCarrier("on");
    await ip(host, `address replace ${host.address}/24 dev eth0`);
    await lab.waitForRing([1, 2]);
  });

  it("an embedded node, whose address is tentative", async () => {
    await using lab = await createLab(1);
    const host = lab.host(1);
    const self = `[${host.address6}]:7400`;
    await pullCable(host);
    await host.spawn([process.execPath, INSTANCE, "/var/lib/corosync", self, self]).waitForLog(/^ready$/);
    await host.setCarrier("on");
    await waitFor(async () => (await host.run(["ss", "-Hlun"])).includes(self));
  });
});

describe.concurrent("a node that cannot start without its address waits for it, and says so", () => {
  const ADDRESS = "192.0.2.1";

  it("an embedded node, whose directory is not spoilt by a mistyped address", async () => {
    await using lab = await createLab(1);
    const host = lab.host(1);
    const start = async (self: string) => {
      const instance = host.spawn([process.execPath, INSTANCE, "/var/lib/corosync", self, self]);
      await waitFor(() =>
        expect(instance.errors.text).toContain(`self: waiting for the address ${self}, which this machine`),
      );
      return instance;
    };
    const [mistyped, instance] = await Promise.all([start("192.0.2.11"), start(ADDRESS)]);
    await mistyped.kill();
    await ip(host, `address add ${ADDRESS}/24 dev eth0`);
    await instance.waitForLog(/^ready$/);
  });

  it("a daemon without a nodelist, whose node id comes from the address", async () => {
    await using lab = await createLab(1);
    const host = lab.host(1);
    lab.writeConfig();
    host.writeEtc(
      "corosync.conf",
      `totem {\nversion: 2\nsecauth: off\ninterface {\nbindnetaddr: 192.0.2.0\nmcastaddr: 239.255.1.1\n}\n}
logging {\nto_syslog: no\nto_stderr: yes\n}\nsystem {\nsched_rr: no\n}\n`,
    );
    const node = host.start("ts");
    await node.waitForLog(/Waiting for an address in the network of bindnetaddr 192\.0\.2\.0/);
    await ip(host, `address add ${ADDRESS}/24 dev eth0`);
    await node.waitForMembers([0xc000_0201]);
  });
});

describe.concurrent.for([
  { title: "with koffi", options: {} },
  { title: "without koffi", options: { nodeArgs: WITHOUT_KOFFI } },
])("knet $title", ({ options }) => {
  it("takes the MTU from the route of an address on lo, follows its changes, and sends no IP fragments", async ({
    expect,
  }) => {
    await using lab = await createLab(2);
    lab.writeConfig(KNET);
    useAddresses(lab, ({ number }) => `192.0.2.${number}`);
    for (const [host, other] of [lab.hosts, lab.hosts.toReversed()] as [Host, Host][]) {
      await ip(host, `address add 192.0.2.${host.number}/32 dev lo`);
      await ip(host, `route add 192.0.2.${other.number} via ${other.address}`);
      await ip(host, "link set eth0 mtu 1400");
      host.start("ts", options);
    }
    const host = lab.host(1);
    const untilMtu = (mtuBytes: number) =>
      waitFor(async () => expect(await linkMtuBytes(host)).toBe(mtuBytes));
    await untilMtu(1400);
    for (const one of lab.hosts) await ip(one, "link set eth0 mtu 1500");
    await untilMtu(1500);
    expect(await fragmentsCreated(host)).toBe(0);
    await ip(host, "link set eth0 mtu 1300");
    await untilMtu(1300);
  });

  it("runs on link 1 while the link-local address of link 0 is missing, and follows it to a new interface", async () => {
    await using lab = await createLab(2);
    await lab.addLink(1);
    lab.writeConfig({ ...KNET, links: 2 });
    useAddresses(lab, ({ number }) => `fe80::${number}%direct`);
    for (const host of lab.hosts) host.start("ts", options);
    await lab.waitForRing();

    const { log } = lab.node(1);
    const linkUps = () => log.lines.filter((line) => line.includes("host: 2 link: 0 is up")).length;
    for (const ups of [1, 2]) {
      await ip(lab.host(1), `link add direct type veth peer name direct netns ${lab.host(2).holderPid}`);
      for (const host of lab.hosts) {
        await ip(host, `address add fe80::${host.number}/64 dev direct nodad`);
        await ip(host, "link set direct up");
      }
      await waitFor(() => linkUps() >= ups);
      await ip(lab.host(1), "link delete direct");
      await waitFor(() => log.lines.filter((line) => line.includes("host: 2 link: 0 is down")).length >= ups);
    }
  });
});

it("knet follows the MTU of a policy route, which only the kernel knows", async () => {
  await using lab = await createLab(2);
  lab.writeConfig(KNET);
  const host = lab.host(1);
  await ip(host, `route add ${lab.host(2).address} dev eth0 mtu 1200 table 7`);
  await ip(host, `rule add from ${host.address} table 7`);
  for (const one of lab.hosts) one.start("ts");
  await waitFor(async () => expect(await linkMtuBytes(host)).toBe(1200));
  expect(await fragmentsCreated(host)).toBe(0);
});

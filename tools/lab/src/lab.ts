import { randomBytes } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { type ConfigOptions, corosyncConf } from "./corosync-conf.ts";
import type { DaemonNode } from "./daemon-node.ts";
import { execute } from "./execute.ts";
import { createHost, type Host } from "./host.ts";
import { LabIdentity } from "./lab-identity.ts";
import { claimLab, labDirectory, removeDeadLabs, removeLab } from "./lab-state.ts";
import type { RingView } from "./membership-log.ts";

const KEY_LENGTH_BYTES = 256;

/** Hosts in network namespaces on one bridge. */
export class Lab implements AsyncDisposable {
  readonly name: string;
  readonly identity: LabIdentity;
  readonly #byNumber: Map<number, Host>;
  readonly #key = randomBytes(KEY_LENGTH_BYTES);

  constructor(identity: LabIdentity, hosts: readonly Host[]) {
    this.identity = identity;
    this.name = identity.name;
    this.#byNumber = new Map(hosts.map((host) => [host.number, host]));
  }

  get hosts(): Host[] {
    return [...this.#byNumber.values()];
  }

  get numbers(): number[] {
    return [...this.#byNumber.keys()];
  }

  /** @throws RangeError when there is no such host. */
  host(number: number): Host {
    const host = this.#byNumber.get(number);
    if (host === undefined) throw new RangeError(`lab ${this.name} has no host ${number}`);
    return host;
  }

  /** The daemon started last in a host. */
  node(number: number): DaemonNode {
    return this.host(number).node;
  }

  /** Waits until the daemon of each of these hosts has a synchronised ring of exactly these hosts. */
  waitForRing(numbers: readonly number[] = this.numbers, timeoutMs?: number): Promise<RingView[]> {
    return Promise.all(numbers.map((number) => this.node(number).waitForMembers(numbers, timeoutMs)));
  }

  /**
   * Writes corosync.conf, and the authkey that all share, into hosts.
   * @param at host numbers. Default all.
   */
  writeConfig(options: ConfigOptions = {}, at?: readonly number[]): void {
    const numbers = options.hosts ?? this.numbers;
    const { identity } = this;
    const addressOf = (host: number) =>
      options.family === "ipv6" ? identity.address6(host) : identity.address(host);
    const links = Array.from({ length: (options.links ?? 1) - 1 }, (_, i) => i + 1);
    const further = (host: number) => links.map((link) => identity.linkAddress(host, link));
    const text = corosyncConf(this.name, addressOf, numbers, options, further);
    for (const host of at?.map((number) => this.host(number)) ?? this.hosts) {
      host.writeEtc("corosync.conf", text);
      host.writeEtc("authkey", this.#key, 0o400);
    }
  }

  /** Gives every host an address on the network of a further link, for `links` in `writeConfig`. */
  async addLink(link: number): Promise<void> {
    for (const host of this.hosts) {
      const address = `${this.identity.linkAddress(host.number, link)}/24`;
      await host.run(["ip", "address", "add", address, "dev", "eth0"]);
    }
  }

  /** Cuts the network into parts that do not hear each other: `cut([1], [2, 3])`. */
  async cut(...parts: readonly (readonly number[])[]): Promise<void> {
    await writeCuts(this.identity.switchNamespace, ["--noflush"], this.#ports(parts));
  }

  /** Replaces all cuts atomically. Unlike with `heal` and `cut`, hosts that stay separated never hear each other. */
  async partition(...parts: readonly (readonly number[])[]): Promise<void> {
    await writeCuts(this.identity.switchNamespace, [], this.#ports(parts));
  }

  /** Ends every cut and every loss. */
  async heal(): Promise<void> {
    await Promise.all([this.partition(), ...this.hosts.map((host) => host.loseNothing())]);
  }

  /** Drops a fraction of the packets that arrive at a host. */
  async loss(host: number, fraction: number): Promise<void> {
    await this.host(host).lose(fraction);
  }

  /** Drops a fraction of the datagrams from and to a host on one link, each on its own as a wire would. */
  async linkLoss(host: number, link: number, fraction: number): Promise<void> {
    const address = this.identity.linkAddress(host, link);
    await Promise.all(this.hosts.map((one) => one.run(["ip", "link", "set", "eth0", "gso_max_segs", "1"])));
    await Promise.all(
      this.hosts.map((one) => one.lose(fraction, [one.number === host ? "-d" : "-s", address])),
    );
  }

  /** Starts a program that sees the bridge and the ends of the hosts' cables (`identity.portName`). */
  spawnAtSwitch(command: readonly string[], title: string): LabProcess {
    return new LabProcess(["ip", "netns", "exec", this.identity.switchNamespace, ...command], { title });
  }

  /** Kills everything in the lab and removes it. */
  async teardown(): Promise<void> {
    await removeLab(this.name);
    const nodes = this.hosts.flatMap((host) => host.nodes);
    await Promise.all(nodes.map((node) => node.process.exited));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.teardown();
  }

  /** The switch's ports of hosts. */
  #ports(parts: readonly (readonly number[])[]): string[][] {
    return parts.map((part) => part.map((number) => this.identity.portName(this.host(number).number)));
  }
}

let labCount = 0;

/**
 * Creates a lab. The leftovers of labs whose process is gone are removed first.
 * @throws CommandError when the machine refuses (see labPrerequisites).
 */
export async function createLab(hostCount = 3): Promise<Lab> {
  await removeDeadLabs();
  const identity = new LabIdentity(`${process.pid.toString(36)}x${(labCount++).toString(36)}`);
  claimLab(identity.name);
  try {
    return await build(identity, hostCount);
  } catch (error) {
    await removeLab(identity.name);
    throw error;
  }
}

async function build(identity: LabIdentity, hostCount: number): Promise<Lab> {
  const inSwitch = ["-n", identity.switchNamespace];
  await execute("ip", ["netns", "add", identity.switchNamespace]);
  await execute("ip", [...inSwitch, "link", "add", "bridge", "type", "bridge", "mcast_snooping", "0"]);
  await execute("ip", [...inSwitch, "link", "set", "bridge", "up"]);
  const hosts: Host[] = [];
  for (let number = 1; number <= hostCount; number++) {
    const directory = join(labDirectory(identity.name), String(number));
    mkdirSync(directory, { recursive: true });
    hosts.push(await createHost(identity, number, directory));
  }
  return new Lab(identity, hosts);
}

/*
 * Cuts are rules on the switch, not on the hosts, so that one kernel transaction applies them all. If they were applied
 * host by host, two of three nodes could form a ring before the third was let in.
 */

/** Separates the ports of each part from those of all others. Existing cuts end, unless an option keeps them. */
async function writeCuts(
  namespace: string,
  options: readonly string[],
  parts: readonly (readonly string[])[],
): Promise<void> {
  const rules = parts.flatMap((part) => {
    const others = parts.filter((other) => other !== part).flat();
    return part.flatMap((from) => others.map((to) => rule(from, to)));
  });
  const command = ["netns", "exec", namespace, "ebtables-nft-restore", ...options];
  await execute("ip", command, { input: `*filter\n${rules.join("")}COMMIT\n` });
}

/** Drops only IPv4. If ARP were cut too, hosts would need up to a second to find each other after healing. */
function rule(from: string, to: string): string {
  return `-A FORWARD -p 0x0800 -i ${from} -o ${to} -j DROP\n`;
}

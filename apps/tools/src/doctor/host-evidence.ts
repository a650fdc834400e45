import { execFile } from "node:child_process";
import { accessSync, constants, readdirSync, readFileSync, readlinkSync, statfsSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { promisify } from "node:util";
import { strerror } from "@corosync/codec";
import { isCProgram } from "../c-program.ts";
import type { DropRule, HostEvidence, HostInterface } from "./evidence.ts";
import { iptablesDrops, nftDrops } from "./firewall-rules.ts";

const LIMIT_MS = 3000;

/** Gathers the facts about this machine. @param unknown is called for each fact that cannot be read */
export async function readHost(
  ports: readonly number[],
  stateDirectory: string,
  unknown: (text: string) => void,
): Promise<HostEvidence> {
  const [interfaces, dropRules, clock] = await Promise.all([
    readInterfaces(),
    readDropRules(ports),
    output("timedatectl", ["show", "--property=NTPSynchronized", "--value"]),
  ]);
  if (dropRules === null)
    unknown("the rules of this machine's firewall: neither nft nor iptables-save could list them");
  return {
    interfaces,
    dropRules: dropRules ?? [],
    stateDirectoryFault: stateDirectoryFault(stateDirectory),
    clockSynchronised: clock === null || clock.trim() === "" ? null : clock.trim() === "yes",
  };
}

/** Returns a program's output, or null if the program is missing, fails or times out. */
async function output(program: string, args: readonly string[]): Promise<string | null> {
  try {
    const path = `${process.env["PATH"] ?? ""}:/usr/sbin:/sbin`;
    const options = { timeout: LIMIT_MS, maxBuffer: 1 << 24, env: { ...process.env, PATH: path } };
    return (await promisify(execFile)(program, [...args], options)).stdout;
  } catch {
    return null;
  }
}

async function readInterfaces(): Promise<readonly HostInterface[]> {
  const listing = await output("ip", ["-j", "address"]);
  if (listing === null) {
    return Object.entries(networkInterfaces()).map(([name, addresses]) => {
      return { name, up: true, mtuBytes: 1500, addresses: (addresses ?? []).map(({ address }) => address) };
    });
  }
  const links = JSON.parse(listing) as readonly {
    readonly ifname: string;
    readonly flags: readonly string[];
    readonly mtu: number;
    readonly addr_info?: readonly { readonly local?: string }[];
  }[];
  return links.map(({ ifname, flags, mtu, addr_info }) => ({
    name: ifname,
    // An interface without a carrier counts as down.
    up: flags.includes("UP") && !flags.includes("NO-CARRIER"),
    mtuBytes: mtu,
    addresses: (addr_info ?? []).flatMap(({ local }) => (local === undefined ? [] : [local])),
  }));
}

/** Returns the firewall rules that drop cluster packets, or null if no program can list the rules. */
async function readDropRules(ports: readonly number[]): Promise<readonly DropRule[] | null> {
  const [nft, ipv4, ipv6] = await Promise.all([
    output("nft", ["list", "ruleset"]),
    output("iptables-save", []),
    output("ip6tables-save", []),
  ]);
  if (nft === null && ipv4 === null) return null;
  const rules = [iptablesDrops(ipv4 ?? "", ports), iptablesDrops(ipv6 ?? "", ports)].flat();
  // nft also lists the rules that iptables created, so use only one of the listings.
  return rules.length > 0 ? rules : nftDrops(nft ?? "", ports);
}

function stateDirectoryFault(directory: string): string | null {
  try {
    accessSync(directory, constants.W_OK);
    const { bavail, bfree, files, ffree } = statfsSync(directory);
    if (bavail === 0 && bfree === 0) return "its file system is full";
    return files > 0 && ffree === 0 ? "its file system has no free inodes" : null;
  } catch (error) {
    // If this user is not root, a denied access says nothing about the daemon's permissions.
    const { code } = error as NodeJS.ErrnoException;
    return code === "EACCES" && process.geteuid?.() !== 0 ? null : strerror(error);
  }
}

/** A process that may be the daemon of this machine. */
export interface DaemonProcess {
  readonly pid: number;
  readonly stopped: boolean;
  /** Whether this is the C daemon, or null if that is unknown. */
  readonly isC: boolean | null;
}

/** Finds the daemon in this process's network namespace. Returns null if there is none. */
export function findDaemon(): DaemonProcess | null {
  const network = (pid: string) => readlinkSync(`/proc/${pid}/ns/net`);
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    try {
      if (readFileSync(`/proc/${pid}/comm`, "utf8").trim() !== "corosync") continue;
      if (process.geteuid?.() === 0 && network(pid) !== network("self")) continue;
      const state = /^State:\s+(\S)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
      if (state === "Z") continue;
      return { pid: Number(pid), stopped: state === "T" || state === "t", isC: isCProgram(Number(pid)) };
    } catch {
      // The process has exited in the meantime.
    }
  }
  return null;
}

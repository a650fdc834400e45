import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { access, constants, statfs } from "node:fs/promises";
import { promisify } from "node:util";
import {
  type BoundSocket,
  boundUdpSockets,
  hasStrictReversePath,
  listInterfaces,
  localAddressesWithInterfaces,
  readFaultCounts,
  readHardwareAddresses,
} from "@corosync/host-network";
import { strerror } from "@corosync/support";
import { setRunningTimeout } from "@corosync/support/system";
import type { DirectoryFault, HostEvidence } from "./evidence.ts";
import type { PeerLink } from "./peer-link.ts";
import { distinct } from "./wording.ts";

const LIMIT_MS = 3000;
/** A connection of a C program takes three buffers of 1 MiB. */
const SHARED_MEMORY_MIN_BYTES = 4 << 20;

/** The counters of the interfaces, by their names, and the UDP sockets at one moment. */
interface NetworkCounts {
  readonly interfaces: ReadonlyMap<string, ReturnType<typeof readFaultCounts>>;
  readonly sockets: readonly BoundSocket[];
}

export function readNetworkCounts(): NetworkCounts {
  return {
    interfaces: new Map(listInterfaces().map(({ name }) => [name, readFaultCounts(name)])),
    sockets: boundUdpSockets(),
  };
}

/**
 * Gathers the facts about this machine, except its routes.
 * @param before the result of `readNetworkCounts` before the measurement
 */
export async function readHost(
  directories: readonly Omit<DirectoryFault, "fault">[],
  before: NetworkCounts,
): Promise<HostEvidence> {
  const [network, faults] = await Promise.all([
    readInterfaces(before),
    Promise.all(directories.map(async (one) => ({ ...one, fault: await directoryFault(one) }))),
  ]);
  return {
    ...network,
    ...(!existsSync("/usr/bin/editor") && { lacksEditorCommand: true }),
    routes: {},
    directoryFaults: faults.filter((one): one is DirectoryFault => one.fault !== null),
  };
}

/** Returns the MAC addresses of this node and of its neighbors among the nodes, by `NODE.LINK`. */
export async function readMacAddresses(
  peers: readonly PeerLink[],
  localNodeId: number,
  read = readHardwareAddresses,
): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const device of distinct(peers.flatMap((peer) => peer.device ?? []))) {
    const { own, neighbors } = await read(device.name);
    for (const { nodeId, link, address } of peers.filter((peer) => peer.device === device)) {
      const neighbor = neighbors[address];
      if (neighbor !== undefined) found[`${nodeId}.${link}`] = neighbor;
      if (own !== null) found[`${localNodeId}.${link}`] = own;
    }
  }
  return found;
}

/** Returns the result of a call to a file system, or `late` if that does not answer. */
export function unlessStalled<T>(call: Promise<T>, late: T): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = setRunningTimeout(() => resolve(late), LIMIT_MS);
    call.then(resolve, reject).finally(cancel);
  });
}

/** Returns a program's output, or null if the program is missing, fails or times out. */
export async function output(program: string, args: readonly string[]): Promise<string | null> {
  try {
    // The output is parsed, so the user's language and colours must not change it.
    const env = { ...process.env, LC_ALL: "C", SYSTEMD_COLORS: "0" };
    const options = { timeout: LIMIT_MS, maxBuffer: 1 << 24, env };
    return (await promisify(execFile)(program, [...args], options)).stdout;
  } catch {
    return null;
  }
}

async function readInterfaces(
  before: NetworkCounts,
): Promise<Pick<HostEvidence, "interfaces" | "addressesOfUnknownInterface">> {
  const all = await localAddressesWithInterfaces();
  const addressesOf = (name: string | null) =>
    all.filter(({ interfaceName }) => interfaceName === name).map(({ address }) => address);
  const sockets = boundUdpSockets();
  const unsentBytes = (bound: readonly BoundSocket[], name: string) =>
    bound
      .filter(({ address }) => addressesOf(name).includes(address))
      .reduce((sum, one) => sum + one.unsentBytes, 0);
  return {
    interfaces: listInterfaces().map((one) => {
      const { packetErrors, carrierLosses, sentPackets } = readFaultCounts(one.name);
      const counted = before.interfaces.get(one.name);
      // A device that has never counted a packet may have no counter.
      const isIdle = sentPackets > 0 && sentPackets === counted?.sentPackets;
      return {
        ...one,
        addresses: addressesOf(one.name),
        hasStrictReversePath: hasStrictReversePath(one.name),
        newErrors: packetErrors - (counted?.packetErrors ?? packetErrors),
        carrierLosses,
        stuckBytes: isIdle
          ? Math.min(unsentBytes(before.sockets, one.name), unsentBytes(sockets, one.name))
          : 0,
      };
    }),
    addressesOfUnknownInterface: addressesOf(null),
  };
}

function directoryFault({ use, path }: Omit<DirectoryFault, "fault">): Promise<string | null> {
  const check = async () => {
    try {
      await access(path, constants.W_OK);
      // The counts are in units of frsize, which Node 26.0 does not report.
      const { bsize, frsize = bsize, blocks, bfree, files, ffree } = await statfs(path);
      const leastBytes = use === "shared memory" ? SHARED_MEMORY_MIN_BYTES : 1;
      if (blocks > 0 && bfree * frsize < leastBytes) return "its file system is full";
      return files > 0 && ffree === 0 ? "its file system has no free inodes" : null;
    } catch (error) {
      // If this user is not root, a denied access says nothing about the daemon's permissions.
      const { code } = error as NodeJS.ErrnoException;
      return code === "EACCES" && process.geteuid?.() !== 0 ? null : strerror(error);
    }
  };
  return unlessStalled(check(), "its file system is not responding");
}

import { accessSync, constants, existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { C_DAEMON_FILE } from "./daemon-node.ts";

interface Requirement {
  readonly program: string;
  readonly debianPackage: string;
}

const PROGRAMS: readonly Requirement[] = [
  { program: "ip", debianPackage: "iproute2" },
  { program: "iptables", debianPackage: "iptables" },
  { program: "ebtables-nft-restore", debianPackage: "iptables" },
  { program: "unshare", debianPackage: "util-linux" },
  { program: "nsenter", debianPackage: "util-linux" },
  { program: "mount", debianPackage: "mount" },
  { program: "gcc", debianPackage: "gcc" },
];

/** Programs that only a few tests need. */
const SINGLE_TESTS: readonly Requirement[] = [
  { program: "pacemakerd", debianPackage: "pacemaker" },
  { program: "crm_mon", debianPackage: "pacemaker-cli-utils" },
  { program: "nft", debianPackage: "nftables" },
  { program: "ping", debianPackage: "iputils-ping" },
  { program: "wirefilter", debianPackage: "vde-wirefilter" },
  { program: "strace", debianPackage: "strace" },
  { program: "chromium", debianPackage: "chromium" },
];

const CPG_HEADER = "/usr/include/corosync/cpg.h";
const LIBC_HEADER = "/usr/include/stdio.h";

/**
 * Lists what this machine lacks for a lab with C Corosync, each item as a sentence that says how to get it. The list is
 * empty if nothing is missing.
 */
export function labPrerequisites(): string[] {
  const missing: string[] = [];
  if (process.platform !== "linux") return ["network namespaces need Linux"];
  if (process.getuid?.() !== 0)
    missing.push("the lab needs root (network namespaces, mounts): run it with sudo");
  missing.push(...missingPrograms(PROGRAMS));
  if (!existsSync(C_DAEMON_FILE)) missing.push("corosync is missing: apt-get install corosync");
  if (!existsSync(CPG_HEADER)) missing.push(`${CPG_HEADER} is missing: apt-get install libcpg-dev`);
  if (!existsSync(LIBC_HEADER)) missing.push(`${LIBC_HEADER} is missing: apt-get install libc6-dev`);
  return missing;
}

/** Lists what this machine lacks for tests of other programs in a lab, one sentence each. */
export function singleTestPrerequisites(): string[] {
  return missingPrograms(SINGLE_TESTS);
}

function missingPrograms(requirements: readonly Requirement[]): string[] {
  return requirements
    .filter(({ program }) => findProgram(program) === undefined)
    .map(({ program, debianPackage }) => `${program} is missing: apt-get install ${debianPackage}`);
}

/** The path of a program, looked for where a root shell would, whatever PATH the caller has. */
function findProgram(name: string): string | undefined {
  const directories = [
    ...(process.env["PATH"] ?? "").split(delimiter),
    "/usr/sbin",
    "/sbin",
    "/usr/bin",
    "/bin",
  ];
  for (const directory of directories) {
    const path = join(directory, name);
    try {
      accessSync(path, constants.X_OK);
      return path;
    } catch {
      // Try the next directory.
    }
  }
  return undefined;
}

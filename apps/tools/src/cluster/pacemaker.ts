/**
 * Keeps `init` and `join` from bringing a foreign Pacemaker configuration (CIB) into a cluster.
 *
 * When Pacemaker nodes meet, the CIB with the highest epoch replaces all others. A new host on which somebody has tried
 * twenty settings can thus erase the resources of a cluster that has seen ten changes. A host that was removed from a
 * cluster has the opposite effect on a new cluster: its CIB would start the old cluster's resources a second time.
 */
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { shellPath } from "@corosync/support";
import { ToolFailure } from "../tool-failure.ts";
import { readHostFile, unusedBackupName } from "./node-files.ts";
import { readFencingHistory } from "./pending-fencing.ts";

/** The main process, and the process that holds the CIB, which outlives a main process that was killed. */
const PROGRAMS: readonly string[] = ["pacemakerd", "pacemaker-based"];
/** Linux cuts the name pacemaker-fenced to 15 characters. */
const FENCER = "pacemaker-fence";
/** The configurations of large clusters have a few megabytes. */
const CIB_BYTES_MAX = 256 * 1024 * 1024;

/** The Pacemaker of a host, which need not be installed. */
export interface Pacemaker {
  /** The directory of cib.xml. */
  readonly cibDirectory: string;
  readonly stopCommand: string;
  isRunning(): boolean;
  /** Resolves with the fencing history in XML, or with null if Pacemaker's fencer is not running on the host. */
  fencingHistory(): Promise<string | null>;
}

export function localPacemaker(): Pacemaker {
  return {
    cibDirectory: "/var/lib/pacemaker/cib",
    stopCommand: existsSync("/run/systemd/system") ? "systemctl stop pacemaker" : "pacemakerd --shutdown",
    isRunning: () => isAnyRunning(PROGRAMS),
    fencingHistory: async () => (isAnyRunning([FENCER]) ? await readFencingHistory() : null),
  };
}

function isAnyRunning(programs: readonly string[]): boolean {
  return readdirSync("/proc").some((pid) => isLocalProcess(pid, programs));
}

/** A Pacemaker in another network namespace, as in a container, cannot reach this host's daemon. */
function isLocalProcess(pid: string, programs: readonly string[]): boolean {
  try {
    const program = readFileSync(`/proc/${pid}/comm`, "latin1").trim();
    return (
      programs.includes(program) && readlinkSync(`/proc/${pid}/ns/net`) === readlinkSync("/proc/self/ns/net")
    );
  } catch {
    // The entry is not a process, or the process has ended.
    return false;
  }
}

/**
 * @param mayBeListed whether the host's corosync.conf is from the cluster that the host wants to join
 * @throws ToolFailure if Pacemaker is running on the host, or has a configuration
 */
export function checkPacemakerForJoin(pacemaker: Pacemaker, mayBeListed: boolean): void {
  const isRunning = pacemaker.isRunning();
  if (!isRunning && cibFiles(pacemaker).length === 0) return;
  const fault = isRunning
    ? "Pacemaker is running on this host"
    : `this host has a Pacemaker configuration in ${pacemaker.cibDirectory}`;
  const listed = mayBeListed
    ? " If the cluster still lists this host, the host does not need to join again: start its daemon, or run corosync-doctor."
    : "";
  throw refusal(
    pacemaker,
    `${fault}. This host's Pacemaker configuration could replace that of the cluster, and so erase all resources.${listed}`,
  );
}

/**
 * A configuration of this host alone becomes that of the new cluster, and replaces nothing.
 * @throws ToolFailure if the host's Pacemaker configuration is that of a cluster with other nodes
 */
export function checkPacemakerForInit(pacemaker: Pacemaker): void {
  const { cibDirectory } = pacemaker;
  const files = cibFiles(pacemaker);
  const hasOtherNodes = (name: string) =>
    (
      readHostFile(join(cibDirectory, name), CIB_BYTES_MAX)
        .toString("latin1")
        .match(/<node\s/g) ?? []
    ).length > 1;
  if (!(files.includes("cib.xml") ? ["cib.xml"] : files).some(hasOtherNodes)) return;
  throw refusal(
    pacemaker,
    `the Pacemaker configuration in ${cibDirectory} belongs to a cluster with other nodes. In a new cluster, Pacemaker could start that cluster's resources a second time, and fence its nodes.`,
  );
}

/** Returns the names of cib.xml, of its signature, and of the backups from which Pacemaker restores a missing cib.xml. */
function cibFiles({ cibDirectory }: Pacemaker): readonly string[] {
  if (!existsSync(cibDirectory)) return [];
  return readdirSync(cibDirectory, { withFileTypes: true })
    .filter((entry) => entry.name.startsWith("cib") && !entry.isDirectory())
    .map(({ name }) => name);
}

function refusal(pacemaker: Pacemaker, reason: string): ToolFailure {
  const { cibDirectory, stopCommand } = pacemaker;
  const saved = unusedBackupName(cibDirectory);
  // The directory itself stays, with its owner. If the commands are repeated, mkdir fails and nothing is overwritten.
  const move = `mkdir -m 700 ${shellPath(saved)} && mv ${shellPath(cibDirectory)}/* ${shellPath(saved)}/`;
  const steps = [
    ...(pacemaker.isRunning() ? [["stop Pacemaker and its resources", stopCommand]] : []),
    ...(cibFiles(pacemaker).length > 0 ? [["move the configuration aside with its backups", move]] : []),
  ];
  const lines = [
    `Nothing was changed, because ${reason}`,
    `Run the following as root on this host, to ${steps.map(([purpose]) => purpose).join(" and to ")}:`,
    "",
    ...steps.map(([, command]) => `    ${command}`),
    "",
    "Then repeat this command, and start Pacemaker only after it has succeeded.",
  ];
  return new ToolFailure(lines.join("\n"), "CS_ERR_EXIST");
}

/** The steps that `init` and `join` share. */
import type { NewNode } from "@corosync/config";
import { shellOperand } from "@corosync/support";
import { ToolFailure } from "../tool-failure.ts";
import type { ToolStreams } from "../tool-streams.ts";
import type { Host } from "./host.ts";
import { invitationText, openInvitation } from "./invite.ts";
import { type DaemonStatus, memberNames, waitForStatus } from "./local-daemon.ts";
import type { ConfigurationSummary, NodeFiles } from "./node-files.ts";

/** The votes are counted a moment after the ring has formed. */
const QUORUM_TIMEOUT_MS = 2000;

/** What `init` or `join` has done. */
export interface SetupResult {
  /** False if the host already was this node. */
  readonly changed: boolean;
  readonly cluster: string;
  readonly node: string;
  readonly members: readonly string[];
  readonly quorate: boolean;
  /** The paths at which replaced files are kept. */
  readonly backups: readonly string[];
  /** The command that must be run at every boot, or null if systemd starts the daemon. */
  readonly startCommand: string | null;
  /** Whether the cluster has a quorum device, whose program the administrator must start on this host. */
  readonly hasQuorumDevice: boolean;
}

/** @throws ToolFailure unless this host may give up its present configuration */
export function checkReplaceable(
  files: NodeFiles,
  present: ConfigurationSummary | null,
  status: DaemonStatus | null,
  force: boolean,
): void {
  if (memberNames(status).length > 1) {
    const name = status?.nodes.find(({ isLocal }) => isLocal)?.name;
    throw new ToolFailure(
      `This host is node ${name} of the running cluster ${status?.clusterName}. ` +
        `To remove this host from that cluster, run "corosync-cluster remove ${shellOperand(`${name}`)}" on another node.`,
      "CS_ERR_EXIST",
    );
  }
  if (present === null || present.isExample || force) return;
  throw new ToolFailure(
    `${files.configFile} already exists. Add --force to replace this file and the authkey; copies are kept.`,
    "CS_ERR_EXIST",
  );
}

/**
 * Puts back the files, and the daemon, as they were before a setup that has failed.
 * @returns the failure to report
 */
export async function undoSetup(
  { daemon }: Host,
  files: NodeFiles,
  wasRunning: boolean,
  cause: unknown,
): Promise<ToolFailure> {
  let outcome = "This host's files and daemon were restored to their previous state.";
  try {
    files.restore();
    await (wasRunning ? daemon.restart() : daemon.stop());
  } catch (error) {
    outcome = `This host could not be restored to its previous state: ${(error as Error).message}`;
  }
  const code = cause instanceof ToolFailure ? cause.code : "CS_ERR_LIBRARY";
  return new ToolFailure(`${(cause as Error).message}\n${outcome}`, code);
}

/** Enables the daemon, which is running, and reads the state of its cluster. */
export async function finishSetup(
  { daemon }: Host,
  files: NodeFiles,
  node: NewNode,
  changed: boolean,
): Promise<SetupResult> {
  const startCommand = await daemon.enable();
  const status = await waitForStatus(daemon, (current) => current?.quorate !== false, QUORUM_TIMEOUT_MS);
  if (status === null) throw new ToolFailure("The daemon has exited. Run corosync-doctor.", "CS_ERR_LIBRARY");
  const { clusterName: cluster, quorate } = status;
  const members = memberNames(status);
  const hasQuorumDevice = Boolean(files.readConfiguration()?.settings.string("quorum.device.model"));
  const { backups } = files;
  return { changed, cluster, node: node.name, members, quorate, backups, startCommand, hasQuorumDevice };
}

/** Opens the invitation for the next host, and prints it with the result. The setup has succeeded even without it. */
export async function reportSetup(
  result: SetupResult,
  options: { readonly json: boolean; readonly invite: boolean },
  streams: ToolStreams,
): Promise<void> {
  if (!options.json) streams.stdout(setupText(result));
  const invitation = !options.invite
    ? null
    : await openInvitation(streams).catch((error: Error) => {
        streams.stderr(`No invitation is open for the next host: ${error.message}\n`);
        return null;
      });
  if (options.json) streams.stdout(`${JSON.stringify({ ok: true, ...result, invitation })}\n`);
  else if (invitation !== null) streams.stdout(`\n${invitationText(invitation)}`);
}

function setupText(result: SetupResult): string {
  const { changed, cluster, node, members, quorate, backups, startCommand } = result;
  const lines = [
    `This host ${changed ? "is now" : "is already"} node ${node} of cluster ${cluster}.`,
    `Members: ${members.join(", ")}. The cluster is ${quorate ? "quorate" : "not quorate"}.`,
    ...backups.map((backup) => `The previous file is kept as ${backup}.`),
  ];
  if (startCommand !== null)
    lines.push(`The daemon runs without systemd. To start it after a reboot, run: ${startCommand}`);
  if (result.hasQuorumDevice)
    lines.push(
      "The cluster has a quorum device, so corosync-qdevice must be started on this host. Install corosync-qdevice, give it its " +
        'certificate if it uses TLS, and run "systemctl enable --now corosync-qdevice".',
    );
  return `${lines.join("\n")}\n`;
}

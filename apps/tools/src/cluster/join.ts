import { createReadStream } from "node:fs";
import type { NewNode } from "@corosync/config";
import { integer } from "../tool-command.ts";
import { ToolFailure } from "../tool-failure.ts";
import { type Host, thisHost, withHostLock } from "./host.ts";
import { connectToInviter } from "./join-connection.ts";
import { type JoinRequest, keyDigest, MESSAGE_TIMEOUT_MS, readFiles, readRefusal } from "./join-messages.ts";
import { type DaemonStatus, memberNames, waitForStatus } from "./local-daemon.ts";
import { checkNodeId, isSameNode, nodeFromOptions, withNodeOptions } from "./new-node.ts";
import { NodeFiles } from "./node-files.ts";
import { checkPacemakerForJoin } from "./pacemaker.ts";
import { readToken } from "./read-token.ts";
import { checkReplaceable, finishSetup, reportSetup, type SetupResult, undoSetup } from "./setup.ts";
import { type Subcommand, usageFailure } from "./subcommand.ts";
import { parseToken, type Token, tokenFault } from "./token.ts";

const MAX_NODE_ID = 0xffff_ffff;
const MEMBER_TIMEOUT_MS = 15_000;
const NEW_TOKEN = 'Run "corosync-cluster invite" on a node for a new token.';

export const join: Subcommand = (command, streams) =>
  withNodeOptions(command)
    .description("add this host to the cluster that made the token, and start the daemon")
    // The operand may be the token itself. The help does not suggest that, because other users can read a command line.
    .argument(
      "[-]",
      "read the token from standard input, which is the default; a terminal asks for the token",
    )
    .option("--token-file <file>", "read the token from a file")
    .option(
      "--nodeid <id>",
      "this node's id (default: an id that the cluster has never used)",
      integer(1, MAX_NODE_ID),
    )
    .action(async (operand, values) => {
      const file = values.tokenFile;
      if (operand !== undefined && file !== undefined)
        throw usageFailure("join takes no operand together with --token-file.");
      const host = thisHost();
      const node = { ...nodeFromOptions(values, host), nodeId: values.nodeid };
      const asks = file === undefined && (operand ?? "-") === "-" && process.stdin.isTTY;
      if (asks) await checkBeforeToken(host, node, values.force);
      const text =
        operand === undefined || operand === "-"
          ? await readToken(file === undefined ? process.stdin : createReadStream(file), process.stderr)
          : operand;
      if (text === "")
        throw usageFailure(
          "No invitation token was given. Run the command on a terminal, or pass the token on standard input or with --token-file.",
        );
      const token = parseToken(text);
      if (token === null) throw usageFailure(tokenFault(text));
      streams.waitFor("the cluster");
      const result = await withHostLock(() => joinCluster(host, token, node, { force: values.force }));
      await reportSetup(result, values, streams);
    });

/**
 * Makes the checks of `joinCluster` that need no token, so that nobody fetches a token in vain.
 * @throws ToolFailure if the host cannot join any cluster as it is
 */
export async function checkBeforeToken(host: Host, node: NewNode, force: boolean): Promise<void> {
  const files = new NodeFiles(host.configDirectory);
  const present = files.readConfiguration();
  // Only the token shows whether a file that lists this node and others is from an earlier join to the same cluster.
  if (present !== null && present.nodes.length > 1 && present.nodes.some((one) => isSameNode(one, node)))
    return;
  const status = await host.daemon.status();
  if (!hasPeers(status)) checkPacemakerForJoin(host.pacemaker, false);
  checkReplaceable(files, present, status, force);
}

interface JoinOptions {
  readonly force: boolean;
  /** How long to wait for the ring and its quorum, after the inviting host's last message. */
  readonly memberTimeoutMs?: number;
}

/**
 * Makes a host a node of the cluster that made the token. A second call completes an interrupted one, or changes nothing.
 * @throws ToolFailure; the host's files and daemon are then as before
 */
export async function joinCluster(
  host: Host,
  token: Token,
  node: NewNode,
  { force, memberTimeoutMs = MEMBER_TIMEOUT_MS }: JoinOptions,
): Promise<SetupResult> {
  const { daemon } = host;
  const files = new NodeFiles(host.configDirectory);
  const present = files.readConfiguration();
  const status = await daemon.status();
  // A file that lists both hosts is from an earlier join, and may be replaced by the cluster's newer one.
  const isRepeated =
    present?.nodes.some((one) => isSameNode(one, node)) === true &&
    present.nodes.some((one) => !isSameNode(one, node) && one.addresses.includes(token.address));
  if (isRepeated && hasPeers(status)) {
    checkNodeId(present.nodes, node);
    return finishSetup(host, files, node, false);
  }
  // A host that was removed while it was down has such a file too, so a repeated join is no exception.
  if (!hasPeers(status)) checkPacemakerForJoin(host.pacemaker, isRepeated);
  checkReplaceable(files, present, status, force || isRepeated);
  const ownKey = force ? null : files.readKey();

  const request = { ...node, hostName: host.name, keyDigest: ownKey && keyDigest(ownKey) };
  const received = await requestFiles(token, request).catch(async (error: unknown) => {
    // The daemon that an interrupted command had started may have used up the token in the meantime.
    if (isRepeated && hasPeers(await daemon.status())) return null;
    throw error;
  });
  if (received === null) return finishSetup(host, files, node, true);
  const { connection } = received;
  try {
    try {
      await install(host, files, received, status !== null);
    } catch (failure) {
      connection.send({ type: "started", ok: false });
      // The answer comes when the cluster has removed this node again.
      await connection.receive(MESSAGE_TIMEOUT_MS);
      throw failure;
    }
    connection.send({ type: "started", ok: true });
    const verdict = await connection.receive(MESSAGE_TIMEOUT_MS);
    // The votes are counted after the ring has formed, which takes seconds if packets are lost.
    const isCounted = (current: DaemonStatus | null) => hasPeers(current) && current?.quorate === true;
    const failure =
      readRefusal(verdict) ??
      (hasPeers(await waitForStatus(daemon, isCounted, memberTimeoutMs)) ? null : connectionLost(token));
    if (failure !== null) throw await undoSetup(host, files, status !== null, failure);
    return await finishSetup(host, files, node, true);
  } finally {
    connection.close();
  }
}

/** Writes the files and starts the daemon with them. @throws ToolFailure after undoing both */
async function install(
  host: Host,
  files: NodeFiles,
  { configuration, key }: { readonly configuration: string; readonly key: Buffer },
  wasRunning: boolean,
): Promise<void> {
  try {
    files.install(configuration, key);
    await host.daemon.restart();
  } catch (error) {
    throw await undoSetup(host, files, wasRunning, error);
  }
}

async function requestFiles(token: Token, request: JoinRequest) {
  const connection = await connectToInviter(token).catch((error: NodeJS.ErrnoException) => {
    throw connectFailure(token, error);
  });
  connection.send({ type: "request", ...request });
  const answer = await connection.receive(MESSAGE_TIMEOUT_MS);
  const files = readFiles(answer);
  if (files !== null) return { connection, ...files };
  connection.close();
  throw readRefusal(answer) ?? connectionLost(token);
}

function hasPeers(status: DaemonStatus | null): boolean {
  return memberNames(status).length > 1;
}

function connectionLost({ address }: Token): ToolFailure {
  return new ToolFailure(
    `The connection to ${address} ended before the join was complete: another host has used the token, or the ` +
      `invitation was interrupted. ${NEW_TOKEN}`,
    "CS_ERR_LIBRARY",
  );
}

function connectFailure({ address, port }: Token, error: NodeJS.ErrnoException): ToolFailure {
  const where = `TCP port ${port} of ${address}`;
  const refuse = (fault: string) => new ToolFailure(`${fault} ${NEW_TOKEN}`, "CS_ERR_ACCESS");
  if (error.code === "ECONNREFUSED")
    return refuse(
      `The connection to ${where} was refused. The token has been used or cancelled, or has expired, or a firewall rejects the connection.`,
    );
  if (error.name !== "AbortError" && error.syscall !== "connect")
    return refuse(
      `The token does not match the invitation at ${where}: the token belongs to an older invitation, or is mistyped.`,
    );
  const reason = error.name === "AbortError" ? "no answer" : error.code;
  return new ToolFailure(
    `Cannot reach ${where} (${reason}). Check the network, and open that port in the firewall.`,
    "CS_ERR_TIMEOUT",
  );
}

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { escapeControls } from "@corosync/support";
import { LINK_DEFAULTS, MAX_LINKS } from "@corosync/support/defaults";
import { integer } from "../tool-command.ts";
import { ToolFailure } from "../tool-failure.ts";
import type { ToolStreams } from "../tool-streams.ts";
import { runDirectory, thisHost } from "./host.ts";
import { Invitation } from "./invitation.ts";
import type { Message } from "./join-connection.ts";
import { readRefusal, refusal } from "./join-messages.ts";
import type { Subcommand } from "./subcommand.ts";
import { formatToken } from "./token.ts";

/** Each open invitation takes the first of these TCP ports that is free. */
const DEFAULT_PORTS = Array.from({ length: MAX_LINKS }, (_, link) => LINK_DEFAULTS.mcastport + link);
const DEFAULT_TTL_SECONDS = 600;
const MAX_TTL_SECONDS = 86_400;
const MEMBER_TIMEOUT_MS = 15_000;
/** Set in the background process that holds an invitation open. The value is its settings, as JSON. */
const BACKGROUND_VARIABLE = "COROSYNC_CLUSTER_INVITATION";
/** A connection to the socket with this prefix and the pid of a background process cancels its invitation. */
const SOCKET_PREFIX = "invitation-";

interface InvitationSettings {
  readonly ports: readonly number[];
  readonly ttlSeconds: number;
}

/** An invitation as it is printed. */
interface OpenInvitation {
  readonly token: string;
  /** In the format of ISO 8601. */
  readonly expires: string;
  readonly address: string;
  readonly port: number;
  readonly linkCount: number;
}

export const invite: Subcommand = (command, streams) =>
  command
    .description("print a token with which one host can join, and wait for that host in the background")
    .option(
      "--ttl <seconds>",
      "how long the token is valid, in seconds",
      integer(1, MAX_TTL_SECONDS),
      DEFAULT_TTL_SECONDS,
    )
    .option(
      "--port <port>",
      `the TCP port on which to wait for the host (default: the first free one from ${DEFAULT_PORTS[0]})`,
      integer(1, 65_535),
    )
    .option("--cancel", "close all invitations of this host instead")
    .action(async (values) => {
      const settings = process.env[BACKGROUND_VARIABLE];
      if (settings !== undefined && process.send !== undefined)
        return serveInBackground(JSON.parse(settings));
      const print = (json: object, text: string) =>
        streams.stdout(values.json ? `${JSON.stringify({ ok: true, ...json })}\n` : text);
      if (values.cancel) {
        const cancelled = await cancelInvitations();
        print({ cancelled }, `Closed ${cancelled} ${cancelled === 1 ? "invitation" : "invitations"}.\n`);
        return;
      }
      const ports = values.port === undefined ? DEFAULT_PORTS : [values.port];
      const invitation = await openInvitation(streams, { ports, ttlSeconds: values.ttl });
      print({ invitation }, invitationText(invitation));
    });

export function invitationText({ token, expires, port, linkCount }: OpenInvitation): string {
  const links =
    linkCount === 1
      ? " --link ADDRESS"
      : Array.from({ length: linkCount }, (_, link) => ` --link ADDRESS${link}`).join("");
  return `To add a host, run this on it as root, with its own IP ${linkCount === 1 ? "address" : "addresses"}:

    corosync-cluster join${links}

Paste this token when the command asks for it:

    ${token}

The token is a secret. It admits one host, through TCP port ${port}, until ${new Date(expires).toTimeString().slice(0, 8)}.
`;
}

/**
 * Starts a process that holds an invitation open after this one has ended. That process makes the token and passes it
 * back over a pipe, so it is in no command line, environment or file.
 * @param streams receives a warning if only some hosts can use the token
 * @throws ToolFailure when this host cannot invite
 */
export async function openInvitation(
  streams: Pick<ToolStreams, "stderr">,
  settings: InvitationSettings = { ports: DEFAULT_PORTS, ttlSeconds: DEFAULT_TTL_SECONDS },
): Promise<OpenInvitation> {
  const child = spawn(process.execPath, [process.argv[1]!, "invite"], {
    cwd: "/",
    detached: true,
    stdio: ["ignore", "ignore", "ignore", "ipc"],
    env: { ...process.env, [BACKGROUND_VARIABLE]: JSON.stringify(settings) },
  });
  child.unref();
  const message = await new Promise<Message | null>((resolve, reject) => {
    child
      .once("message", resolve)
      .once("disconnect", () => resolve(null))
      .once("error", reject);
  });
  if (child.connected) child.disconnect();
  if (typeof message?.["warning"] === "string") streams.stderr(`${message["warning"]}\n`);
  if (message?.["type"] === "open") return message["invitation"] as OpenInvitation;
  throw (
    readRefusal(message) ??
    new ToolFailure(
      "The background process that holds the invitation open exited unexpectedly.",
      "CS_ERR_LIBRARY",
    )
  );
}

async function serveInBackground({ ports, ttlSeconds }: InvitationSettings): Promise<void> {
  process.title = "corosync-cluster invite";
  let invitation: Invitation;
  try {
    const options = { ports, ttlMs: ttlSeconds * 1000, memberTimeoutMs: MEMBER_TIMEOUT_MS, log };
    invitation = await Invitation.open(thisHost(), options);
  } catch (error) {
    process.send?.(refusal(error), () => undefined);
    return;
  }
  const close = () => invitation.close();
  const control = createServer((socket) => {
    close();
    socket.destroy();
  });
  try {
    const path = `${runDirectory()}/${SOCKET_PREFIX}${process.pid}`;
    rmSync(path, { force: true });
    await once(control.listen(path), "listening");
    process.on("SIGTERM", close).on("SIGINT", close);
    const { token, linkCount, warning } = invitation;
    const { address, port } = token;
    const expires = new Date(invitation.expiresMs).toISOString();
    const open: OpenInvitation = { token: formatToken(token), expires, address, port, linkCount };
    // If the command was interrupted, nobody will ever see the token.
    process.send?.({ type: "open", invitation: open, warning }, (error: Error | null) => error && close());
    await invitation.serve();
  } finally {
    close();
    control.close();
  }
}

function log(text: string): void {
  execFile(
    "logger",
    ["-t", "corosync-cluster", "-p", "daemon.notice", "--", escapeControls(text)],
    () => undefined,
  );
}

/** Returns how many invitations were open. */
async function cancelInvitations(): Promise<number> {
  const directory = runDirectory();
  let count = 0;
  for (const name of readdirSync(directory).filter((one) => one.startsWith(SOCKET_PREFIX))) {
    try {
      await once(connect(`${directory}/${name}`).resume(), "close");
      count++;
    } catch {
      // Its process was killed.
      rmSync(`${directory}/${name}`, { force: true });
    }
  }
  return count;
}

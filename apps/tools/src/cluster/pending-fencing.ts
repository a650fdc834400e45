/**
 * Keeps a host from joining while Pacemaker is still fencing an absent node.
 *
 * A fencing action continues until its device has answered or timed out, even after `stonith_admin --confirm`. If a
 * replacement host has joined by then, the action can reset that host. A replacement with another name may use the old
 * host's power outlet, so the actions against all absent nodes count.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { systemSearchPath } from "@corosync/host-network";
import { ToolFailure } from "../tool-failure.ts";

/** Without --verbose, the history has only the last successful action. */
const HISTORY_ARGUMENTS = ["--history", "*", "--verbose", "--output-as", "xml"];
const TIMEOUT_MS = 20_000;

/** Asks this host's fencer, which also knows the actions of the other nodes. @throws Error that says why that failed */
export async function readFencingHistory(): Promise<string> {
  const options = { timeout: TIMEOUT_MS, env: { ...process.env, PATH: systemSearchPath() } };
  try {
    return (await promisify(execFile)("stonith_admin", HISTORY_ARGUMENTS, options)).stdout;
  } catch (cause) {
    const { code, killed } = cause as { code?: string | number; killed?: boolean };
    if (code === "ENOENT") throw new Error("stonith_admin is not installed", { cause });
    const fault = killed ? `did not answer within ${TIMEOUT_MS / 1000} s` : `failed with status ${code}`;
    throw new Error(`stonith_admin ${fault}`, { cause });
  }
}

/**
 * @param history the inviting host's fencing history, or null if Pacemaker is not running there
 * @param members the names of the ring's members. No host replaces a member, so an action against one does not count.
 * @throws ToolFailure if an action against any other node is pending, or the history cannot be read
 */
export async function checkPendingFencing(
  history: Promise<string | null>,
  members: readonly string[],
): Promise<void> {
  const xml = await history.catch((error: Error) => {
    throw new ToolFailure(
      `The inviting host cannot check whether Pacemaker has pending fencing actions, because ${error.message}. Make sure that "stonith_admin --history '*'" works on that host, and join again with the same token. Or get a token from another node.`,
      "CS_ERR_FAILED_OPERATION",
    );
  });
  // Pacemaker ignores the case of node names.
  const isMember = (target: string) => members.some((name) => name.toLowerCase() === target.toLowerCase());
  const targets = pendingTargets(xml ?? "").filter((target) => !isMember(target));
  if (targets.length === 0) return;
  throw new ToolFailure(
    `Nothing was changed, because Pacemaker is still fencing ${targets.join(", ")}, which could reset this host. Wait until "crm_mon --one-shot" on a node shows no "Pending Fencing Actions", and then join again with the same token.`,
    "CS_ERR_TRY_AGAIN",
  );
}

/** Pacemaker writes attributes in double quotes, and escapes quotes and angle brackets within them. */
function pendingTargets(xml: string): readonly string[] {
  const pending = (xml.match(/<fence_event\s[^>]*/g) ?? []).filter((tag) => /\sstatus="pending"/.test(tag));
  return [...new Set(pending.flatMap((tag) => /\starget="([^"]*)"/.exec(tag)?.[1] ?? []))];
}

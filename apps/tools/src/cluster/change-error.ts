import { ConfigEditError } from "@corosync/config";
import { shellOperand } from "@corosync/support";

/**
 * Why a change of the configuration was not made.
 * - `invalid`: the file or the request is wrong
 * - `refused`: a node cannot use the file, or the change is hazardous and was not forced
 * - `declined`: the user answered no
 * - `busy`: another change is in progress or came first
 * - `unsupported`: this daemon or this ring cannot distribute files
 * - `denied`: the caller is not root
 * - `rolled-back`: the nodes tried the file and returned to the old one
 * - `no-answer`: the daemon of this host stopped answering before the change was proposed
 * - `unknown`: the connection or the ring was lost at the last step, so some nodes may have the new file
 */
export type ChangeErrorCode =
  | "invalid"
  | "refused"
  | "declined"
  | "busy"
  | "unsupported"
  | "denied"
  | "rolled-back"
  | "no-answer"
  | "unknown";

/** A change of the configuration that was not made. The message says why, and what to do. */
export class ChangeError extends Error {
  override readonly name = "ChangeError";

  constructor(
    readonly code: ChangeErrorCode,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}

/** Runs an edit of corosync.conf that adds or removes the node `name`. @throws ChangeError `invalid` if it is refused */
export function editNodelist(name: string, edit: () => string): string {
  try {
    return edit();
  } catch (cause) {
    if (!(cause instanceof ConfigEditError)) throw cause;
    const advice =
      cause.code === "name-taken"
        ? ` If this host replaces that node, first run "corosync-cluster remove ${shellOperand(name)}" on a node. Otherwise choose another --name.`
        : "";
    throw new ChangeError("invalid", cause.message + advice, { cause });
  }
}

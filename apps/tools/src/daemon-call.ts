import { CsError } from "@corosync/client";
import { UntrustedServerError } from "@corosync/ipc/internal";
import { escapeControls } from "@corosync/support";
import { ToolFailure } from "./tool-failure.ts";

/**
 * Waits for the daemon's answer.
 * @throws ToolFailure with the given message and exit code, in place of a CsError
 */
export async function attempt<T>(
  ask: () => Promise<T>,
  message: (error: CsError) => string,
  exitCode: (error: CsError) => number = () => 1,
): Promise<T> {
  try {
    return await ask();
  } catch (error) {
    if (!(error instanceof CsError)) throw error;
    // The tool's own message would blame a stopped daemon, or this user's rights.
    const text = error instanceof UntrustedServerError ? `Cannot ${error.message}` : message(error);
    throw new ToolFailure(text, error.code, exitCode(error));
  }
}

/** The message for a daemon that cannot be reached. */
export function cannotConnect({ code }: CsError): string {
  const remedy =
    code === "CS_ERR_ACCESS"
      ? "Run this command as root, or as a user to whom a uidgid section of the configuration grants access."
      : "Check that corosync is running on this host.";
  return `Cannot connect to the daemon: ${code}. ${remedy}`;
}

/** Errors of the daemon and of the operating system end the command with their message. Any other is a bug. */
export function asFailure(error: unknown): ToolFailure {
  if (error instanceof ToolFailure) return error;
  if (error instanceof CsError) return new ToolFailure(error.message, error.code);
  if (error instanceof Error && "syscall" in error)
    return new ToolFailure(escapeControls(error.message), "CS_ERR_LIBRARY");
  throw error;
}

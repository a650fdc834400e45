import { type ChangeContext, type ChangeFlags, runChange } from "./change-command.ts";

/**
 * `corosync-cluster rotate-key`: gives all nodes a new key, or none of them.
 * @throws ChangeError, for the caller to print; CsError when the daemon does not answer
 */
export async function rotateKey(flags: ChangeFlags, context: ChangeContext): Promise<void> {
  await runChange({ edit: (text) => text, rotatesKey: true }, flags, context);
}

import { removeNode } from "@corosync/config";
import { hasNode, nodeNames } from "@corosync/config/internal";
import { type ChangeContext, type ChangeFlags, runChange } from "./change-command.ts";
import { editNodelist } from "./change-error.ts";
import { keyRotationErrors } from "./change-plan.ts";
import { rotateKey } from "./rotate-key.ts";

/**
 * `corosync-cluster remove NAME`: takes a node out of the cluster, whether it runs or not. At a terminal it then offers a
 * new key, since the node still has the old one.
 * @throws ChangeError, for the caller to print; CsError when the daemon does not answer
 */
export async function remove(name: string, flags: ChangeFlags, context: ChangeContext): Promise<void> {
  let nodes = "";
  const edit = (text: string) => {
    nodes = nodeNames(text);
    // A node that is already gone is not an error, so that the command can be repeated.
    return hasNode(text, name) ? editNodelist(name, () => removeNode(text, name)) : text;
  };
  const plan = await runChange(
    { edit },
    flags,
    context,
    () => `The cluster has no node ${name}. Its nodes are: ${nodes}.`,
  );
  const { cluster, confirm } = context;
  if (confirm === null || flags.yes || flags.json || flags.dryRun || !plan.changed) return;
  // If this node is the removed one, its daemon is stopping or has stopped.
  const self = await cluster.cfg.localNodeId().catch(() => null);
  const remains = plan.nodes.some(({ nodeId, state }) => nodeId === self && state === "accepts");
  if (!remains || keyRotationErrors(plan).length > 0) return;
  // The user has seen the hazards of the removal, but not those of this change.
  if (await confirm("Change the key now?")) await rotateKey({ ...flags, yes: true, force: false }, context);
}

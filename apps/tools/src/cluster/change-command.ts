import { isIP } from "node:net";
import type { Cluster } from "@corosync/client";
import { configVersion, deviceRestartAdvice, isDeviceStartKey } from "@corosync/config/internal";
import { type ChangeOptions, changeConfiguration } from "./change-configuration.ts";
import { ChangeError } from "./change-error.ts";
import type { ChangePlan, NodePlan } from "./change-plan.ts";
import { isValidName } from "./new-node.ts";
import { planText } from "./plan-text.ts";

/** The options that `apply`, `remove` and `rotate-key` share. */
export interface ChangeFlags {
  /** Does not ask. */
  readonly yes: boolean;
  readonly force: boolean;
  readonly dryRun: boolean;
  readonly json: boolean;
}

/** What these commands use of their process. */
export interface ChangeContext {
  /** The connection to this node's daemon. The caller closes it. */
  readonly cluster: Cluster;
  stdout(text: string): void;
  /** Asks the user a question that is answered with yes or no. It is null if there is no terminal. */
  readonly confirm: ((question: string) => Promise<boolean>) | null;
}

/**
 * Shows a change, asks, makes it, and prints the result.
 * @param unchanged what to print if there is nothing to change
 * @returns the plan of the change
 * @throws ChangeError, for the caller to print; CsError when the daemon does not answer
 */
export async function runChange(
  change: Pick<ChangeOptions, "edit" | "isWholeFile" | "rotatesKey">,
  { yes, force, dryRun, json }: ChangeFlags,
  { cluster, stdout, confirm }: ChangeContext,
  unchanged = () => "The nodes already have this file.",
): Promise<ChangePlan> {
  const ask = async () => {
    if (confirm !== null && !json) return await confirm("Make this change?");
    throw new ChangeError(
      "declined",
      "Nothing was changed. Add --yes to make the change without being asked.",
    );
  };
  const { changed, copyTo, plan } = await changeConfiguration(cluster, {
    ...change,
    force,
    dryRun,
    ...(!json && { show: (shown: ChangePlan) => stdout(planText(shown, force)) }),
    ...(!yes && { confirm: ask }),
  });
  const version = String(configVersion(plan.text));
  if (json) {
    const { difference, changes, nodes, quorum, hazards, warnings } = plan;
    const details = { difference, changes, nodes, quorum, warnings: [...hazards, ...warnings], copyTo };
    stdout(`${JSON.stringify({ ok: true, changed, dryRun, configVersion: version, ...details })}\n`);
    return plan;
  }
  const copy = `Copy ${plan.path} to ${copyTo.join(", ")}, then run "corosync-cfgtool -R".`;
  const lines = copyTo.length > 0 ? [copy] : [];
  if (!changed) lines.unshift(`Nothing to change. ${unchanged()}`);
  else if (dryRun) lines.splice(0, 1, "Nothing was changed, because this is a dry run.");
  else if (change.rotatesKey)
    lines.unshift(`All nodes are now using the new key and config_version ${version}.`);
  else lines.unshift(`The cluster is now running with config_version ${version}.`, ...remainingSteps(plan));
  stdout(`${lines.join("\n")}\n`);
  return plan;
}

/** What is left for the administrator to do. */
function remainingSteps({ changes, nodes }: ChangePlan): readonly string[] {
  const waiting = changes.filter(({ needsRestart }) => needsRestart).map(({ key }) => key);
  const deviceKeys = waiting.filter(isDeviceStartKey);
  const keys = waiting.filter((key) => !isDeviceStartKey(key));
  const removed = nodes.filter(({ state }) => state === "stops" || state === "removed");
  return [
    ...(keys.length > 0 ? [`Restart the daemons for ${keys.join(", ")} to take effect.`] : []),
    ...(deviceKeys.length > 0 ? [deviceRestartAdvice(deviceKeys)] : []),
    ...removed.map(
      ({ name }) =>
        `On ${name}, run "systemctl disable --now corosync". That host still has the cluster's key.`,
    ),
    ...removed.map(pacemakerRemovalStep),
    ...(removed.length > 0
      ? ['To change the key, run "corosync-cluster rotate-key" on a remaining node.']
      : []),
  ];
}

/** Returns the step that makes Pacemaker forget a removed node. crm_node also takes the id of a node without a name. */
function pacemakerRemovalStep({ name, nodeId }: NodePlan): string {
  const node = isValidName(name) && isIP(name) === 0 ? name : nodeId;
  return `If the cluster runs Pacemaker, run "crm_node --force --remove ${node}" on a remaining node.`;
}

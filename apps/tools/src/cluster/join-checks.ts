/** Dry runs that show whether the cluster would take a host, both before a token is printed and during the join. */
import { isIPv6 } from "node:net";
import { addNode } from "@corosync/config";
import { ToolFailure } from "../tool-failure.ts";
import { ChangeError, editNodelist } from "./change-error.ts";
import type { LocalDaemon } from "./local-daemon.ts";

/**
 * Returns why the cluster would not take the host that `edit` adds, with the advice, or null.
 * @throws ChangeError if the edit fails, or a node cannot use the file
 */
export async function joinFault(daemon: LocalDaemon, edit: (text: string) => string): Promise<string | null> {
  // The dry run is forced, so that the refusal does not advise a --force that join does not pass on.
  const { changed, copyTo, plan } = await daemon.change({ edit, dryRun: true, force: true });
  if (changed && plan.hazards.length > 0) {
    const isAnyAway = (await absentNames(daemon)).length > 0;
    const advice = isAnyAway
      ? "Start or remove the nodes that are unreachable, then join again."
      : "Then join again.";
    return [...plan.hazards, advice].join("\n");
  }
  if (copyTo.length === 0) return null;
  return `corosync.conf must be copied by hand to ${copyTo.join(", ")}. Add the node with "corosync-cluster apply" instead.`;
}

/**
 * Checks that some host could join. A listed node that was reinstalled joins without a change of the file, so it may be
 * able to join when a new host is not, as in a cluster without quorum.
 * @param addresses those of this node
 * @returns a warning if only such a node could join, or else null
 * @throws ToolFailure if no host could join
 */
export async function checkJoinable(
  daemon: LocalDaemon,
  addresses: readonly string[],
): Promise<string | null> {
  const faultOf = (edit: (text: string) => string) =>
    joinFault(daemon, edit).catch((error: unknown) => {
      if (!(error instanceof ChangeError)) throw error;
      // Another change says nothing about the time at which the host will join.
      return error.code === "busy" ? null : error.message;
    });
  // A host that is joining through another invitation may be absent only before the dry run, or only after it.
  const absentBefore = await absentNames(daemon);
  const fault = await faultOf((text) => withPlaceholder(text, addresses));
  if (fault === null) return null;
  const absent = [...new Set([...absentBefore, ...(await absentNames(daemon))])];
  const faultForAll = absent.length === 0 ? fault : await faultOf((text) => text);
  if (faultForAll !== null)
    throw new ToolFailure(
      `No host can join this cluster at present.\n${faultForAll}`,
      "CS_ERR_FAILED_OPERATION",
    );
  return `At present only ${absent.join(" or ")} can use this token, with its old name and addresses. A new host would be refused:\n${fault}`;
}

async function absentNames(daemon: LocalDaemon): Promise<readonly string[]> {
  const nodes = (await daemon.status())?.nodes ?? [];
  return nodes.filter(({ isMember }) => !isMember).map(({ name }) => name);
}

/** Adds a node that stands for the unknown host. Nothing is sent to its addresses, because the file is only checked. */
function withPlaceholder(text: string, own: readonly string[]): string {
  const unused = (make: (number: number) => string) => {
    let number = 1;
    while (text.includes(make(number))) number++;
    return make(number);
  };
  const name = unused((number) => `new-host-${number}`);
  // These ranges are reserved for benchmarks (RFC 2544 and 5180).
  const addresses = own.map((address, link) =>
    unused((number) =>
      isIPv6(address) ? `2001:2:0:${link + 1}::${number}` : `198.19.${255 - link}.${number}`,
    ),
  );
  return editNodelist(name, () => addNode(text, { name, addresses }));
}

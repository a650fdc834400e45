import { isIP } from "node:net";
import type { NodeStatus } from "@corosync/client/internal";
import type { Configuration } from "@corosync/config";
import { LINK_DEFAULTS } from "@corosync/support/defaults";
import type { Settings, SettingsLink } from "./evidence.ts";
import { distinct } from "./wording.ts";

/** Returns the settings that follow from a file. */
export function fileSettings({
  nodeId,
  transport,
  links,
  crypto: { cipher, hash },
}: Configuration): Settings {
  const listed = links.map(({ linkNumber, port, localAddress, members }) => ({
    ...{ link: linkNumber, port, localAddress },
    members: members.flatMap(({ nodeId, address }) => (address === null ? [] : { nodeId, address })),
  }));
  return { nodeId, transport, cipher, hash, links: listed };
}

/**
 * Returns the settings that a daemon runs with. Cipher and hash are those of the file, whose key the doctor has. So are
 * the ports of a C daemon, which does not tell them.
 */
export function runningSettings({ nodeId, transport, nodes }: NodeStatus, file: Settings | null): Settings {
  const all = nodes.flatMap((node) =>
    node.addresses.flatMap(({ link, used, configured, port }) => {
      const address = used ?? configured;
      return isIP(address) === 0
        ? []
        : { link, nodeId: node.nodeId, address, ...(port !== null && { port }) };
    }),
  );
  const links = distinct(all.map(({ link }) => link)).map((link): SettingsLink => {
    const members = all.filter((one) => one.link === link);
    const self = members.find((one) => one.nodeId === nodeId);
    const port =
      self?.port ?? file?.links.find((one) => one.link === link)?.port ?? LINK_DEFAULTS.mcastport + link;
    return { link, members, port, localAddress: self?.address ?? null };
  });
  return { nodeId, transport, cipher: file?.cipher ?? "none", hash: file?.hash ?? "none", links };
}

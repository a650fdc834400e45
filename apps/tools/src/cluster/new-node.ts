import type { NewNode } from "@corosync/config";
import { parseIpAddress } from "@corosync/config/internal";
import { MAX_LINKS } from "@corosync/support/defaults";
import { repeated } from "../tool-command.ts";
import { ToolFailure } from "../tool-failure.ts";
import type { Host } from "./host.ts";
import { type JsonCommand, usageFailure } from "./subcommand.ts";

/** Adds the options that `init` and `join` share. */
export function withNodeOptions(command: JsonCommand) {
  return command
    .option("-l, --link <address>", "this host's IP address; repeat the option for further links", repeated)
    .option("-n, --name <name>", "this node's name (default: the host name)")
    .option("--force", "replace an existing corosync.conf and authkey, and keep copies", false)
    .option("--no-invite", "do not open an invitation for the next host");
}

/** Whether a text can be the name of a node or a cluster. Nothing that passes has a meaning in corosync.conf. */
export function isValidName(name: string): boolean {
  return /^[A-Za-z0-9][\w.-]{0,63}$/.test(name);
}

/** @throws ToolFailure when the name is not valid */
export function checkName(kind: "node" | "cluster", name: string): void {
  if (isValidName(name)) return;
  throw usageFailure(
    `"${name}" is not a valid ${kind} name. Use up to 64 letters, digits, ".", "_" and "-", and begin with a letter or digit.`,
  );
}

/** Returns the node that the options describe. @throws ToolFailure when this host cannot be that node */
export function nodeFromOptions(
  { name, link = [] }: { readonly name?: string | undefined; readonly link?: readonly string[] | undefined },
  host: Pick<Host, "name" | "addresses">,
): NewNode {
  const usable = host.addresses.filter(isReachable);
  const choice =
    usable.length === 0
      ? "This host has no usable address."
      : `The usable addresses of this host are: ${usable.join(", ")}.`;
  if (link.length === 0) throw usageFailure(`Give this host's address with --link. ${choice}`);
  if (link.length > MAX_LINKS) throw usageFailure(`A node can have at most ${MAX_LINKS} links.`);
  const links = link.map((text) => {
    const address = parseIpAddress(text)?.text;
    if (address === undefined) throw usageFailure(`--link must be an IP address of this host. ${choice}`);
    if (usable.includes(address)) return address;
    const fault = isReachable(address)
      ? `${address} is not an address of this host, or its interface is down.`
      : `Other hosts cannot use ${address} to reach this host.`;
    throw new ToolFailure(`${fault} ${choice}`, "CS_ERR_INVALID_PARAM");
  });
  if (new Set(links).size < links.length)
    throw usageFailure("Each --link option must have a different address.");
  checkName("node", name ?? host.name);
  return { name: name ?? host.name, addresses: links };
}

/** Excludes loopback addresses, and link-local ones of IPv6, which would need a zone. */
function isReachable(address: string): boolean {
  return !/^(127\.|::1$|fe[89ab].:)/.test(address);
}

export function isSameNode(a: NewNode, b: NewNode): boolean {
  return a.name === b.name && a.addresses.join() === b.addresses.join();
}

/** @throws ToolFailure if `node` asks for an id, and the nodelist has that node with another id */
export function checkNodeId(nodes: readonly NewNode[], node: NewNode): void {
  const listed = nodes.find((one) => isSameNode(one, node));
  if (node.nodeId === undefined || listed === undefined || listed.nodeId === node.nodeId) return;
  throw new ToolFailure(
    `${node.name} cannot get the node id ${node.nodeId}, because the cluster lists it with ${listed.nodeId === undefined ? "no id" : `the id ${listed.nodeId}`}. Leave out --nodeid, or remove the node first.`,
    "CS_ERR_EXIST",
  );
}

/** The wording for a broken path. The ring, knet and the replay filter can each be the first to notice one. */

/** The errors of a send that do not show a fault of this host. Every other error does. */
const OTHER_CAUSES: ReadonlySet<string> = new Set([
  // These errors come from load, and pass.
  ...["EAGAIN", "ENOBUFS", "ENOMEM"],
  // These errors report an ICMP message from the peer or from a router.
  ...["ECONNREFUSED", "EHOSTDOWN", "EMSGSIZE", "ENONET", "ENOPROTOOPT", "EPROTO"],
]);

/** The advice for the usual errors whose cause is on this host. */
const LOCAL_CAUSES: ReadonlyMap<string, string> = new Map([
  ["EPERM", "Operation not permitted. Check this host's firewall for outgoing packets."],
  ["EACCES", "Permission denied. Check this host's security policy, and look for a route of type prohibit."],
  ["ENETUNREACH", "Network is unreachable. Check this host's addresses and routes."],
  ["EHOSTUNREACH", "No route to host. Look for a route of type unreachable on this host."],
  ["EINVAL", "Invalid argument. Check this host's addresses, and look for a route of type blackhole."],
]);

/**
 * Returns the warning about a node that gets no packets because this machine does not send them, or else null.
 * @param code the error of the latest send to that node, if it failed
 */
export function sendRefusalText(nodeId: number, code: string | null | undefined, where = ""): string | null {
  if (!code || OTHER_CAUSES.has(code)) return null;
  const cause = LOCAL_CAUSES.get(code) ?? `${code}. Check this host's interfaces, addresses and routes.`;
  return `This host refuses to send to node ${nodeId}${where}: ${cause}`;
}

/** @param where names the link, such as " on link 1", if there are several */
export function oneWayText(nodeId: number, advice: string, where = ""): string {
  return `Node ${nodeId} reaches this node${where} but does not receive our packets. ${advice}`;
}

/** Says that a path is no longer one-way. */
export function repairedText(nodeId: number, where = ""): string {
  return `Node ${nodeId} receives our packets again${where}.`;
}

/** The advice when several nodes reach this one and none hears it. One fault here is likelier than one on each of them. */
export const UNHEARD_ADVICE =
  "No other node is receiving this node's packets, so check this host first: its network card, its switch port and its firewall.";

/** The advice that replaces any about the network while this node is overloaded, and so answers and reads late. */
export const OVERLOAD_ADVICE = "This node is short of processor time, so check the load of this host first.";

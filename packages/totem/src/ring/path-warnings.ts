/** The wording for a broken path. The ring, knet and the replay filter can each be the first to notice one. */

/** The errors of a send whose cause is on this machine. Others may come from a peer's ICMP messages, or from load. */
const LOCAL_CAUSES: ReadonlyMap<string, string> = new Map([
  ["EPERM", "Operation not permitted. Check this host's firewall for outgoing packets."],
  ["ENETUNREACH", "Network is unreachable. Check this host's addresses and routes."],
  ["EINVAL", "Invalid argument. Check this host's addresses, and look for a blackhole route."],
]);

/**
 * Returns the warning about a node that gets no packets because this machine does not send them, or else null.
 * @param code the error of the latest send to that node, if it failed
 */
export function sendRefusalText(nodeId: number, code: string | null | undefined, where = ""): string | null {
  const cause = LOCAL_CAUSES.get(code ?? "");
  return cause === undefined ? null : `This host refuses to send to node ${nodeId}${where}: ${cause}`;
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
  "No node hears this one, so check this host first: its network card, its switch port and its firewall.";

/** The advice that replaces any about the network while this node is overloaded, and so answers and reads late. */
export const OVERLOAD_ADVICE = "This node is short of processor time, so check the load of this host first.";

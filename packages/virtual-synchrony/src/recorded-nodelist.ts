/** The host that a node id stands for. */
export interface RecordedHost {
  readonly nodeId: number;
  /** Empty if the nodelist gives none. */
  readonly name: string;
  /** Its first address or host name, as the nodelist spells it. Empty if it gives none. */
  readonly address: string;
}

/** What corosync.conf said about the cluster at some time. Hosts move, and ids are used again. */
export interface RecordedNodelist {
  /** Empty if the file gives none. */
  readonly clusterName: string;
  readonly nodes: readonly RecordedHost[];
}

/** Returns the entry of a node id, if there is a nodelist and it has one. */
export function hostOf(nodelist: RecordedNodelist | undefined, nodeId: number): RecordedHost | undefined {
  return nodelist?.nodes.find((node) => node.nodeId === nodeId);
}

/** Whether two entries have the same name and address. Others may still be of one host, but nothing shows that. */
export function isSameHost(a: RecordedHost, b: RecordedHost): boolean {
  return a.name === b.name && (a.address === b.address || a.address === "" || b.address === "");
}

/** Whether two entries have the name or the address in common. The id decides only if they have nothing else. */
export function maybeSameHost(a: RecordedHost, b: RecordedHost): boolean {
  const known = (["name", "address"] as const).filter((key) => a[key] !== "" && b[key] !== "");
  return known.length === 0 ? a.nodeId === b.nodeId : known.some((key) => a[key] === b[key]);
}

/**
 * Returns a function that names the nodes of a past ring. A host that today's nodelist does not have is named with its
 * former address, so that it cannot pass for one of today's.
 *
 * @param then undefined for a record without a nodelist, whose ids are taken for today's
 */
export function namesAsRecorded(
  then: RecordedNodelist | undefined,
  today: RecordedNodelist,
): (nodeId: number) => string {
  return (nodeId) => {
    const host = hostOf(then ?? today, nodeId);
    if (host === undefined) return `node ${nodeId}`;
    const listed = then === undefined ? host : today.nodes.find((node) => isSameHost(node, host));
    if (listed !== undefined) return listed.name || `node ${listed.nodeId}`;
    return `${host.name || `node ${nodeId}`}${host.address && ` (then at ${host.address})`}`;
  };
}

/** Returns a remark to append to the description of a past ring, or "" if the cluster had today's name. */
export function clusterRemark(then: RecordedNodelist | undefined, today: RecordedNodelist): string {
  if (then === undefined || then.clusterName === today.clusterName) return "";
  return `, in a cluster ${then.clusterName === "" ? "without a name" : `named ${then.clusterName}`}`;
}

/** One entry of a recorded nodelist: a node id, with the name and address of the host that had this id. */
export interface RecordedHost {
  readonly nodeId: number;
  /** The node's name in the nodelist, or an empty string if the nodelist gives no name. */
  readonly name: string;
  /**
   * The node's first address or host name, as written in the nodelist, or an empty string if the nodelist gives no
   * address.
   */
  readonly address: string;
}

/**
 * The cluster name and the nodelist as corosync.conf gave them at some time. The membership history records them,
 * because hosts can move and node ids can be reused, so an old node id alone does not identify a host.
 */
export interface RecordedNodelist {
  /** The value of `totem.cluster_name`, or an empty string if corosync.conf sets no name. */
  readonly clusterName: string;
  readonly nodes: readonly RecordedHost[];
}

/** Returns the nodelist's entry for a node id, or undefined if there is no nodelist or no such entry. */
export function hostOf(nodelist: RecordedNodelist | undefined, nodeId: number): RecordedHost | undefined {
  return nodelist?.nodes.find((node) => node.nodeId === nodeId);
}

/**
 * Returns true if two nodelist entries have the same name and the same address. An empty address matches any address.
 * Entries that differ may still describe the same host, but nothing proves that they do.
 */
export function isSameHost(a: RecordedHost, b: RecordedHost): boolean {
  return a.name === b.name && (a.address === b.address || a.address === "" || b.address === "");
}

/**
 * Returns true if two nodelist entries have the same name or the same address. The node ids are compared only if
 * neither the names nor the addresses can be compared, because an entry lacks them.
 */
export function maybeSameHost(a: RecordedHost, b: RecordedHost): boolean {
  const known = (["name", "address"] as const).filter((key) => a[key] !== "" && b[key] !== "");
  return known.length === 0 ? a.nodeId === b.nodeId : known.some((key) => a[key] === b[key]);
}

/**
 * Returns a function that gives the display name of each node of a past ring. A host that is not in the current
 * nodelist is shown with its former address, so that it cannot be mistaken for a current node.
 *
 * @param then the nodelist that was recorded with the ring. If it is undefined, the node ids are looked up in `today`.
 * @param today the current nodelist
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

/**
 * Returns a remark such as ", in a cluster named test", to append to the description of a past ring. Returns an empty
 * string if the cluster's name has not changed since, or if no nodelist was recorded.
 */
export function clusterRemark(then: RecordedNodelist | undefined, today: RecordedNodelist): string {
  if (then === undefined || then.clusterName === today.clusterName) return "";
  return `, in a cluster ${then.clusterName === "" ? "without a name" : `named ${then.clusterName}`}`;
}

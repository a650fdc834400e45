import { type CfgNodeStatus, type Cluster, CsError, type CsErrorName } from "@corosync/client";

/** The state of a cluster, as far as the tool can see it. */
export interface Scenario {
  readonly transport: "knet" | "udpu";
  readonly links: number;
  readonly nodes: readonly number[];
  readonly running: readonly number[];
  /** These flags apply to every node and link. */
  readonly remote?: boolean;
  readonly external?: boolean;
  readonly dynamicallyConnected?: boolean;
  /** The transport protocol of each link. Omit it for the default. */
  readonly linkTransports?: readonly string[];
  /** The errors that successive calls of `tryShutdown` get before one succeeds. */
  readonly refusals?: CsErrorName[];
  /** Keys of the stats map. */
  readonly statistics?: Readonly<Record<string, number>>;
  readonly unapplied?: string;
  readonly restartKeys?: string;
  readonly reloadError?: CsErrorName;
  readonly reopenError?: CsErrorName;
}

export const KNET: Scenario = { transport: "knet", links: 1, nodes: [1, 2, 3], running: [1, 2, 3] };

function nodeStatus(scenario: Scenario, nodeId: number): CfgNodeStatus {
  const { transport, links, nodes, running } = scenario;
  const reachable = running.includes(nodeId);
  const knet = transport === "knet";
  return {
    nodeId,
    reachable,
    remote: scenario.remote ?? false,
    external: scenario.external ?? false,
    onwire: { minimum: 0, maximum: 0, current: 0 },
    links: Array.from({ length: 8 }, (_, link) => {
      // A knet node has a link to itself only where it is alone.
      const enabled = link < links && (!knet || nodeId !== 1 || nodes.length === 1);
      return {
        enabled,
        connected: enabled && reachable,
        dynamicallyConnected: scenario.dynamicallyConnected ?? false,
        mtuBytes: !enabled ? 0 : knet ? 1446 : 1410,
        source: !enabled ? "" : knet ? `10.66.${link}.1` : `10.66.0.${nodeId}`,
        destination: enabled && knet ? `10.66.${link}.${nodeId}` : "",
      };
    }),
  };
}

function refuse(code: CsErrorName): never {
  throw new CsError(code, "test");
}

/** @param done collects the tool's actions */
export function clusterOf(scenario: Scenario, done: string[]): Cluster {
  const cfg = {
    localNodeId: async () => 1,
    nodeStatus: async (nodeId: number) => nodeStatus(scenario, nodeId),
    nodeAddresses: async (nodeId: number) => {
      if (!scenario.nodes.includes(nodeId)) refuse("CS_ERR_NOT_EXIST");
      return Array.from({ length: scenario.links }, (_, link) => `10.66.${link}.${nodeId}`);
    },
    reload: async () => {
      if (scenario.reloadError !== undefined) refuse(scenario.reloadError);
    },
    reopenLogFiles: async () => {
      if (scenario.reopenError !== undefined) refuse(scenario.reopenError);
      done.push("reopen");
    },
    kill: async (nodeId: number, reason: string) => {
      if (!scenario.running.includes(nodeId)) refuse("CS_ERR_NOT_EXIST");
      done.push(`kill ${nodeId}: ${reason}`);
    },
    tryShutdown: async (kind: string) => {
      done.push(kind);
      const refusal = kind === "request" ? scenario.refusals?.shift() : undefined;
      if (refusal !== undefined) refuse(refusal);
    },
  };
  const cmap = {
    statistics: { find: async (key: string) => ({ type: "u32", value: scenario.statistics?.[key] ?? 0 }) },
    find: async (key: string) => {
      if (key === "totem.transport" && scenario.transport === "udpu") return { type: "str", value: "udpu" };
      if (key === "config.reload_restart_keys" && scenario.restartKeys !== undefined)
        return { type: "str", value: scenario.restartKeys };
      if (key === "config.reload_error_message" && scenario.unapplied !== undefined)
        return { type: "str", value: scenario.unapplied };
      const link = /^totem\.interface\.(\d)\.knet_transport$/.exec(key)?.[1];
      const protocol = link === undefined ? undefined : scenario.linkTransports?.[Number(link)];
      return protocol === undefined ? undefined : { type: "str", value: protocol };
    },
    entries: async function* () {
      for (const [position, nodeId] of [...scenario.nodes].reverse().entries()) {
        yield [`nodelist.node.${position}.name`, { type: "str", value: "n" }];
        yield [`nodelist.node.${position}.nodeid`, { type: "u32", value: nodeId }];
      }
    },
  };
  return { cfg, cmap, close: async () => void done.push("closed") } as unknown as Cluster;
}

import { nodeKey } from "@corosync/icmap";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { isLoopback } from "../evaluation/addresses/ip-address.ts";
import { findLocalNodeOnAnyLink, findNodeByHostName } from "../evaluation/addresses/local-node.ts";
import type { ConfigEnvironment } from "../evaluation/environment.ts";
import type { RiskySetting } from "./risky-settings.ts";

/** Warns if the host name selects one node while the addresses are those of another, as on a cloned machine. */
export function wrongHostName(
  map: ReadonlyConfigMap,
  environment: ConfigEnvironment,
): readonly RiskySetting[] {
  const named = findNodeByHostName(map, environment.hostName);
  const interfaces = environment.interfaces.filter(({ address }) => !isLoopback(address.text));
  const addressed = findLocalNodeOnAnyLink(map, { ...environment, interfaces });
  if (environment.isFirstNode || named === null || addressed === null || named === addressed) return [];
  const label = (at: number) => map.string(nodeKey(at, "name")) ?? map.string(nodeKey(at, "ring0_addr"));
  const text = `The host name ${environment.hostName} selects node ${label(named)}, but this machine has the address of node ${label(addressed)}`;
  const reason = `If this machine is ${label(addressed)}, its host name is wrong. Otherwise the nodelist is wrong.`;
  return [{ key: nodeKey(named, map.get(nodeKey(named, "name")) ? "name" : "ring0_addr"), text, reason }];
}

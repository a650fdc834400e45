import type { ServiceEngine } from "@corosync/engine";
import type { Icmap, IcmapCounter } from "@corosync/icmap";
import type { ConfigurationChange } from "@corosync/virtual-synchrony";

/** The map keys of one service (spec quorum 5.1): its name, its id, and message counters for each function. */
export class ServiceKeys {
  /** Messages delivered to the service, by function. */
  readonly received: readonly IcmapCounter[];
  /** Messages that this node multicast, by function. */
  readonly sent: readonly IcmapCounter[];

  constructor(map: Icmap, { id, name, messages }: ServiceEngine) {
    map.setString(`internal_configuration.service.${id}.name`, name);
    map.setNumber(`internal_configuration.service.${id}.ver`, "u32", 0);
    const plain = `runtime.services.${keyWord(name)}`;
    // Different names can give the same word, such as `corosync_mon` and `mon`.
    const isTaken = (map.number(`${plain}.service_id`, "u16") ?? id) !== id;
    const prefix = isTaken ? `${plain}:${id}.` : `${plain}.`;
    map.setNumber(`${prefix}service_id`, "u16", id);
    this.sent = messages.map((_, fn) => map.counter(`${prefix}${fn}.tx`));
    this.received = messages.map((_, fn) => map.counter(`${prefix}${fn}.rx`));
  }
}

/** A service's name as it appears in keys: `cpg` for `corosync_cpg`. */
function keyWord(name: string): string {
  return name.replace(/^corosync_/, "").replace(/[^a-zA-Z0-9._/:-]/g, "-");
}

/** Shows the new addresses of a member that has moved. A node that has never joined has no keys, and gets none. */
export function updateMemberAddresses(map: Icmap, nodeId: number, interfaces: string): void {
  const key = `${memberPrefix(nodeId)}ip`;
  if (map.has(key)) map.setString(key, interfaces);
}

function memberPrefix(nodeId: number): string {
  return `runtime.members.${nodeId}.`;
}

/** Maintains the map keys for each member of the ring (spec quorum 5.1): its status, join count and addresses. */
export class MemberKeys {
  readonly #map: Icmap;
  readonly #interfaces: (nodeId: number) => string;

  /** @param interfaces addresses of a node, as C prints them: `r(0) ip(192.0.2.1) ` */
  constructor(map: Icmap, interfaces: (nodeId: number) => string) {
    this.#map = map;
    this.#interfaces = interfaces;
  }

  configurationChanged({ left, joined }: ConfigurationChange): void {
    for (const nodeId of left) this.#left(nodeId);
    for (const nodeId of joined) this.#joined(nodeId);
  }

  #left(nodeId: number): void {
    const key = `${memberPrefix(nodeId)}status`;
    if (this.#map.has(key)) this.#map.setString(key, "left");
  }

  #joined(nodeId: number): void {
    const prefix = memberPrefix(nodeId);
    const known = this.#map.has(`${prefix}ip`);
    if (!known) this.#map.setString(`${prefix}ip`, this.#interfaces(nodeId));
    const joins = known ? (this.#map.number(`${prefix}join_count`, "u32") ?? 0) : 0;
    this.#map.setNumber(`${prefix}join_count`, "u32", joins + 1);
    this.#map.setString(`${prefix}status`, "joined");
  }
}

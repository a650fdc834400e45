import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { PARSE_ERROR_PREFIX } from "../../config-error.ts";
import type { ReadonlyConfigMap } from "../../config-map.ts";
import { transportWithoutNodelist } from "../../parser/file-outline.ts";
import { nodeIdOfAddress } from "../addresses/automatic-node-id.ts";
import { findBindAddress } from "../addresses/bind-address.ts";
import { type IpAddress, sameAddress } from "../addresses/ip-address.ts";
import type { Link, LinkMember, TotemDraft } from "./totem-draft.ts";
import { totemError } from "./totem-errors.ts";

/**
 * The first of the ids given to members whose address yields none, until they announce their own. They cannot collide
 * with automatic ids, because no host has an IPv4 address in this range.
 */
const FIRST_PROVISIONAL_NODE_ID = 0xffff_0000;

/**
 * Whether a file is one of 2.x that 3.x refuses: no nodelist, but an interface section that says what
 * to bind. With udpu the section has to name the members as well; udp finds them.
 */
export function isWithoutNodelist(map: ReadonlyConfigMap): boolean {
  const transport = transportWithoutNodelist(map);
  if (transport === null || map.string("totem.interface.0.bindnetaddr") === undefined) return false;
  return transport === "udp" || map.keysUnder("totem.interface.0.member.").length > 0;
}

/** Returns `totem.transport` or its default. The value is not checked. */
export function transportOf(map: ReadonlyConfigMap): string {
  return map.string("totem.transport") ?? (isWithoutNodelist(map) ? "udp" : TOTEM_DEFAULTS.transport);
}

/**
 * This node and its ring in a file without nodelist (spec config 6.2): the id is `totem.nodeid`, or
 * comes from the address that is bound; members are those that the interface section names.
 * @throws ConfigError of step "totem"
 */
export function readNodeWithoutNodelist(draft: TotemDraft): void {
  dropOtherRings(draft);
  const link = draft.link(0);
  const wanted = link.bindAddress;
  const bound = wanted === null ? null : findBindAddress(wanted, draft.environment.interfaces);
  if (bound === null) {
    const value = wanted?.text ?? "";
    throw totemError(
      "no-matching-interface",
      `no address of this host is in the network of bindnetaddr '${value}'`,
      { key: "totem.interface.0.bindnetaddr", value },
    );
  }
  draft.nodeId = nodeId(draft, bound);
  link.localAddress = bound;
  link.members = members(draft, link, bound);
}

function nodeId({ map }: TotemDraft, bound: IpAddress): number {
  const configured = map.number("totem.nodeid", "u32");
  if (configured) return configured;
  const automatic = nodeIdOfAddress(bound, map);
  if (automatic === null)
    throw totemError("missing-node-id", "This node has no nodeid, which IPv6 needs. Add one", {
      key: "totem.nodeid",
    });
  return automatic;
}

/** Lists this node first, and then the others with their automatic ids, which may differ from their real ones. */
function members({ map, nodeId }: TotemDraft, link: Link, bound: IpAddress): LinkMember[] {
  const others = link.members
    .flatMap(({ address }) => address ?? [])
    .filter((address) => !sameAddress(address, bound));
  return [
    { nodeId, position: 0, address: bound },
    ...others.map((address, index) => ({
      nodeId: nodeIdOfAddress(address, map) ?? FIRST_PROVISIONAL_NODE_ID + index,
      position: index + 1,
      address,
    })),
  ];
}

/** Keeps only the first of the redundant rings of 2.x. Several rings are an error unless `rrp_mode` allows them. */
function dropOtherRings(draft: TotemDraft): void {
  const others = draft.configuredLinks.filter(({ linkNumber }) => linkNumber > 0);
  if (others.length === 0) return;
  const mode = draft.map.string("totem.rrp_mode") ?? "none";
  if (mode === "none") {
    throw totemError(
      "too-many-links",
      `Without rrp_mode, one interface section is allowed, but the file has ${others.length + 1}`,
      { value: String(others.length + 1), max: 1 },
      PARSE_ERROR_PREFIX,
    );
  }
  for (const link of others) link.configured = false;
  draft.warnings.add("otherRings");
}

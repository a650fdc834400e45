import type { ReadonlyConfigMap } from "@corosync/config";
import { storeConfiguration, volatileTotem } from "@corosync/config/internal";
import type { Icmap } from "@corosync/icmap";
import { equalValues, NODE_PREFIX } from "@corosync/icmap/internal";
import type { TotemConfig, Transport } from "@corosync/totem";
import { sectionKeys } from "./node-map.ts";

const SECTION = "totem.";
const RELOADING = "config.reload_in_progress";
const EFFECTIVE = "runtime.config.";
const MTU = "totem.knet_mtu";
const MTU_KEYS = [MTU, "totem.knet_pmtud_interval"];
const COMPRESSION_KEYS = ["model", "level", "threshold"].map((name) => `totem.knet_compression_${name}`);
/** The sizes of an IPv4 packet that every host accepts, and of the largest one. */
const MTU_BYTES = { min: 576, max: 65_535 };

/** The parts of a ring that change with the keys of `totem`. */
export interface ChangingRing {
  /** The number of members to assume when there is no nodelist. */
  readonly memberCount: number;
  /** Whether the transport is knet, which allows longer packets. */
  readonly knet: boolean;
  /** A transport lacks the method for a setting that it does not use. */
  readonly transport: Pick<Transport, "setBlockUnlistedIps" | "setDowncheckMs">;
  reconfigure(config: TotemConfig): void;
  /** Gives knet the MTU settings under `runtime.config`. Null if a program has configured the transport. */
  readonly applyMtu: (() => void) | null;
  log(level: "error", text: string): void;
}

/**
 * Applies run-time changes of `totem.*` to the ring (spec config 7.2), except during a reload, which applies them
 * itself. Values that are out of range are logged and ignored, whereas C uses them anyway. So are values that a write
 * cannot put into effect, because `runtime.config` must show only what the node uses.
 */
export function followTotemKeys(map: Icmap, ring: ChangingRing): void {
  const all = { add: true, modify: true, delete: true, prefix: true };
  map.track(SECTION, all, (change) => {
    if (map.number(RELOADING, "u8") === 1) return;
    const { totem, published, fault } = volatileTotem(
      sectionKeys(map, SECTION, change),
      memberCount(map, ring),
      ring.knet,
    );
    if (fault !== null) {
      ring.log("error", fault);
      return;
    }
    const usable = published.copy();
    for (const [key, reason] of unusableKeys(published, ring)) {
      if (!changesEffectiveValue(map, published, key)) continue;
      usable.delete(EFFECTIVE + key);
      if (key === change.key) ring.log("error", `The change of ${key} in the map has no effect: ${reason}`);
    }
    // This compares with the old values, so it must come before the new ones are stored.
    const changesMtu = MTU_KEYS.some((key) => changesEffectiveValue(map, usable, key));
    storeConfiguration(map, usable);
    ring.reconfigure(totem);
    if (changesMtu) ring.applyMtu?.();
  });
}

/** Whether storing `next` would replace the value that the map shows for a key under `runtime.config`. */
function changesEffectiveValue(map: Icmap, next: ReadonlyConfigMap, key: string): boolean {
  const shown = map.get(EFFECTIVE + key);
  const value = next.get(EFFECTIVE + key);
  return shown !== undefined && value !== undefined && !equalValues(shown, value);
}

/** Returns the keys whose written values could not be put into effect, each with the reason. */
function unusableKeys(
  published: ReadonlyConfigMap,
  { knet, transport, applyMtu }: ChangingRing,
): ReadonlyMap<string, string> {
  const reasons = new Map<string, string>();
  if (!transport.setBlockUnlistedIps)
    reasons.set("totem.block_unlisted_ips", "only transport udpu uses this key");
  if (!transport.setDowncheckMs) reasons.set("totem.downcheck", "only transports udp and udpu use this key");
  if (!knet || applyMtu === null) {
    for (const key of [...MTU_KEYS, ...COMPRESSION_KEYS])
      reasons.set(key, knet ? "this key is read only at startup" : "only transport knet uses this key");
    return reasons;
  }
  for (const key of COMPRESSION_KEYS)
    reasons.set(key, "change this key in corosync.conf on all nodes, and reload");
  const bytes = published.number(EFFECTIVE + MTU, "u32");
  const { min, max } = MTU_BYTES;
  if (bytes && (bytes < min || bytes > max))
    reasons.set(MTU, `the value must be 0 or between ${min} and ${max}, but is ${bytes}`);
  return reasons;
}

function memberCount(map: Icmap, ring: ChangingRing): number {
  let count = 0;
  for (const key of map.keys(NODE_PREFIX)) if (key.endsWith(".ring0_addr")) count++;
  return count === 0 ? ring.memberCount : count;
}

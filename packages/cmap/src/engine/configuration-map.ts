import type { CsErrorName } from "@corosync/engine";
import { type Icmap, type IcmapChange, IcmapError, type IcmapValue } from "@corosync/icmap";
import { MAP_BOUNDS, type MapBounds } from "../protocol/map-bounds.ts";
import { TRACK, TRACK_BITS } from "../protocol/message-ids.ts";
import type { ClientMap, KeyShape } from "./client-map.ts";

/** The node's map as clients see it, in which some keys are read-only (spec quorum 4.6). */
export class ConfigurationMap implements ClientMap {
  readonly #map: Icmap;
  readonly #bounds: MapBounds;

  constructor(map: Icmap, bounds: MapBounds = MAP_BOUNDS) {
    this.#map = map;
    this.#bounds = bounds;
  }

  get(key: string): IcmapValue | undefined {
    return this.#map.get(key);
  }

  shape(key: string): KeyShape | undefined {
    const value = this.#map.get(key);
    return value === undefined ? undefined : { type: value.type, length: value.bytes.length };
  }

  set(key: string, value: IcmapValue): CsErrorName | null {
    if (this.#map.isReadOnly(key)) return "CS_ERR_ACCESS";
    if (!this.#hasRoom(key, value)) return "CS_ERR_NO_RESOURCES";
    return errorOf(() => this.#map.set(key, value));
  }

  delete(key: string): CsErrorName | null {
    if (this.#map.isReadOnly(key)) return "CS_ERR_ACCESS";
    return this.#map.delete(key) ? null : "CS_ERR_NOT_EXIST";
  }

  adjust(key: string, step: number): CsErrorName | null {
    if (this.#map.isReadOnly(key)) return "CS_ERR_ACCESS";
    return errorOf(() => this.#map.adjust(key, step));
  }

  nextKey(prefix: string, after: string | null): string | undefined {
    return this.#map.nextKey(prefix, after);
  }

  track(
    key: string | null,
    type: number,
    listener: (change: IcmapChange) => void,
  ): (() => void) | CsErrorName {
    if ((type & ~TRACK_BITS) !== 0) return "CS_ERR_INVALID_PARAM";
    const prefix = (type & TRACK.prefix) !== 0;
    // A tracker without a key matches nothing unless it is a prefix tracker.
    if (key === null && !prefix) return () => undefined;
    const events = {
      add: (type & TRACK.add) !== 0,
      modify: (type & TRACK.modify) !== 0,
      delete: (type & TRACK.delete) !== 0,
      prefix,
    };
    return this.#map.track(key ?? "", events, listener);
  }

  /** Whether the value fits within the limits. Replacing a value by one of at most the same length always does. */
  #hasRoom(key: string, { bytes }: IcmapValue): boolean {
    const map = this.#map;
    const bounds = this.#bounds;
    const old = map.get(key);
    if (old === undefined && map.size >= bounds.keys) return false;
    const growth = old === undefined ? key.length + bytes.length : bytes.length - old.bytes.length;
    return growth <= 0 || map.byteLength + growth <= bounds.bytes;
  }
}

function errorOf(change: () => void): CsErrorName | null {
  try {
    change();
    return null;
  } catch (error) {
    if (error instanceof IcmapError) return error.code;
    throw error;
  }
}

const PREFIXES = [
  "internal_configuration.",
  "runtime.services.",
  "runtime.config.",
  "runtime.totem.",
  "runtime.state_dir.",
  "runtime.defined_services.",
  "runtime.lock.",
  "uidgid.config.",
  "system.",
  "nodelist.",
] as const;

const KEYS = [
  ...[
    "crypto_cipher",
    "crypto_hash",
    "crypto_model",
    "keyfile",
    "key",
    "secauth",
    "ip_version",
    "ip_dscp",
    "rrp_mode",
    "transport",
    "cluster_name",
    "cluster_uuid",
    "netmtu",
    "threads",
    "version",
    "nodeid",
    "clear_node_high_bit",
  ].map((name) => `totem.${name}`),
  "config.reload_in_progress",
  "config.totemconfig_reload_in_progress",
  "nodelist.local_node_pos",
] as const;

/** Marks the keys that are read-only for clients, whichever services run (spec quorum 4.6). */
export function markReadOnlyKeys(map: Icmap): void {
  for (const prefix of PREFIXES) map.setReadOnly(prefix, true);
  for (const key of KEYS) map.setReadOnly(key, false);
}

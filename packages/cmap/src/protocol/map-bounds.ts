/** The limits up to which clients can fill the map. The daemon's own keys count towards them. */
export interface MapBounds {
  readonly keys: number;
  /** The bytes of keys and values together. */
  readonly bytes: number;
}

/** The default limits. C has none. */
export const MAP_BOUNDS: MapBounds = { keys: 262_144, bytes: 64 * 1024 * 1024 };

/** The maximum number of trackers on one connection. C has no limit. */
export const MAX_TRACKERS = 16_384;

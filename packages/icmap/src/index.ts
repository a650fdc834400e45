export { Icmap, IcmapCounter } from "./icmap.ts";
export type { IcmapBigType, IcmapNumberType, IcmapType, IcmapValue } from "./icmap-value.ts";
export type { ChangeListener, IcmapChange, TrackedEvents } from "./trackers.ts";
export { TypedMap } from "./typed-map.ts";

export { Icmap, IcmapCounter } from "./icmap.ts";
export { IcmapError, type IcmapType, type IcmapValue } from "./icmap-value.ts";
export { nodeKey } from "./node-list.ts";
export type { ChangeListener, IcmapChange, TrackedEvents } from "./trackers.ts";

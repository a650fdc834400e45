export { Icmap, IcmapCounter } from "./icmap.ts";
export type { IcmapType, IcmapValue } from "./icmap-value.ts";
export { nodeKey } from "./node-list.ts";
export type { ChangeListener, IcmapChange, TrackedEvents } from "./trackers.ts";

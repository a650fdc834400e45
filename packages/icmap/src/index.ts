export { Icmap, IcmapCounter } from "./icmap.ts";
export {
  bigOf,
  bigValue,
  equalValues,
  type IcmapBigType,
  IcmapError,
  type IcmapNumberType,
  type IcmapType,
  type IcmapValue,
  isValidKey,
  MAX_VALUE_BYTES,
  numberOf,
  numberValue,
  plainValue,
  sizeOfType,
  stringBytes,
  stringValue,
  textOf,
} from "./icmap-value.ts";
export { NODE_PREFIX, NODE_SECTION, nodeKey, parseNodeKey } from "./node-list.ts";
export { SortedMap } from "./sorted-map.ts";
export type { ChangeListener, IcmapChange, TrackedEvents } from "./trackers.ts";
export { TypedMap } from "./typed-map.ts";

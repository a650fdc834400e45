// For the other packages of this project. Any release may change these.

export type { IcmapBigType, IcmapNumberType } from "./icmap-value.ts";
export {
  bigOf,
  bigValue,
  equalValues,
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
export { NODE_PREFIX, NODE_SECTION, parseNodeKey } from "./node-list.ts";
export { SortedMap } from "./sorted-map.ts";
export { TrackerIndex } from "./tracker-index.ts";
export { TypedMap } from "./typed-map.ts";

// For the other packages of this project. Any release may change these.

export { concatenate } from "./concatenate.ts";
export {
  FORMATS,
  type Formats,
  STAMP_BYTES,
  unreadableFormat,
  unreadableStamp,
  withStamp,
  writeStamp,
} from "./format-version.ts";
export { tryDecode } from "./struct.ts";

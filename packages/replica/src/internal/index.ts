// For the program's thread of an embedded node, and for the adapters. Any release may change these.
export { MAP_OPTIONS } from "../api/replicated-map.ts";
export {
  STORE_HOST,
  type StoreHost,
  startStoreThread,
  storeDirectory,
  storeOf,
} from "../api/store-client.ts";
export { type StoreSettings, storeSettings } from "../store/store-settings.ts";

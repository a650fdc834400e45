// For the program's thread of an embedded node, and for the adapters. Any release may change these.
export { checkStorage, IS_TEMPORARY } from "../api/check-storage.ts";
export { MAP_OPTIONS } from "../api/replicated-map.ts";
export {
  openSettingsOf,
  STORE_HOST,
  type StoreHost,
  storeDirectory,
  storeOf,
} from "../api/store-client.ts";
export { startStoreThread } from "../api/store-thread.ts";
export { type StoreSettings, storeSettings } from "../store/store-settings.ts";

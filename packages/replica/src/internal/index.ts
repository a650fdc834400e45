// For the program's thread of an embedded node. Any release may change these.
export { STORE_HOST, type StoreHost, storeDirectory, storesOf } from "../api/store-client.ts";
export type { StoreConnection } from "../store/store-messages.ts";
export { DEFAULT_STORE, type StoreSettings, storeSettings } from "../store/store-settings.ts";

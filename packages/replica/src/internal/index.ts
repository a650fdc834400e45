// For the program's thread of an embedded node. Any release may change these.
export {
  STORE_HOST,
  type StoreHost,
  startStoreThread,
  storeDirectory,
  storeOf,
} from "../api/store-client.ts";
export { type StoreSettings, storeSettings } from "../store/store-settings.ts";

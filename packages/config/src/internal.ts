// For the other packages of this project. Any release may change these.
export { catalogueKey, filePath } from "./catalogue/key-catalogue.ts";
export { clusterIdentitiesOf, mayKeepServiceFiles } from "./cluster-identity.ts";
export { storeConfiguration } from "./config-map.ts";
export { configVersion, withConfigVersion } from "./editor/edit-configuration.ts";
export { keepHighestNodeId } from "./editor/highest-node-id.ts";
export { hasNode, listedHost, nodelistOf, nodeNames, nodesOf } from "./editor/listed-nodes.ts";
export { ipAddress, isLoopback, parseIpAddress } from "./evaluation/addresses/ip-address.ts";
export { changedKeys } from "./evaluation/effective-values.ts";
export type { ConfigEnvironment } from "./evaluation/environment.ts";
export { evaluate } from "./evaluation/evaluate.ts";
export type { SubsystemLogSettings } from "./evaluation/logging.ts";
export { knetLinks, ringMembers } from "./evaluation/ring-options.ts";
export { sharedSettings } from "./evaluation/shared-settings.ts";
export { acceptsRemoteConfig } from "./evaluation/system-settings.ts";
export { cipherSuite, inlineKey } from "./evaluation/totem/crypto-settings.ts";
export { volatileTotem } from "./evaluation/totem/volatile-totem.ts";
export type { StartFault } from "./findings/finding.ts";
export { shownValue, withoutSecret } from "./findings/secret-lines.ts";
export { inlineKeyWarning } from "./host/authkey-file.ts";
export { readConfigurationFiles } from "./host/configuration-files.ts";
export { checkDefaultsFiles } from "./host/defaults-file.ts";
export { hostEnvironment } from "./host/host-environment.ts";
export { libqbWarnings } from "./host/libqb.ts";
export {
  ASSUMED_FILES,
  type ConfigurationReading,
  readConfiguration,
  readLogSettings,
} from "./host/load-config.ts";
export { disklessWatchdogS, isSbdInUse, sbdDeviceWarnings } from "./host/sbd.ts";
export { KEY_CHARACTERS_MIN } from "./misplaced-key.ts";
export { type ConfigurationFiles, parseConfiguration } from "./parser/parse-configuration.ts";
export {
  DEVICE_RESTART,
  deviceRestartAdvice,
  deviceRestartKeys,
  isDeviceStartKey,
} from "./reload/device-keys.ts";
export {
  NodeReload,
  type PreparedChange,
  type ReloadPreview,
  ReloadRefusal,
  type ReloadReport,
  type ReloadTarget,
} from "./reload/node-reload.ts";
export { timerConflicts, timerConflictsInFile } from "./warnings/timer-conflicts.ts";
export { SUITE_KEYS, unencryptedRing } from "./warnings/unencrypted-ring.ts";

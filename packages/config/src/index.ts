export type { LogLevel } from "@corosync/codec";
export type { CatalogueKey, IntegerType, KeyType, KeyUse } from "./catalogue/catalogue-key.ts";
export { catalogueKey, filePath, KEY_CATALOGUE } from "./catalogue/key-catalogue.ts";
export {
  ConfigError,
  type ConfigErrorCode,
  type ConfigErrorDetails,
  type ConfigExitCode,
  type ConfigStep,
  type FilePosition,
} from "./config-error.ts";
export { ConfigMap, type ReadonlyConfigMap, storeConfiguration } from "./config-map.ts";
export { findBindAddress } from "./evaluation/addresses/bind-address.ts";
export {
  type IpAddress,
  type IpFamily,
  ipAddress,
  parseIpAddress,
} from "./evaluation/addresses/ip-address.ts";
export { type IpVersion, namesToResolve } from "./evaluation/addresses/name-resolution.ts";
export type {
  Configuration,
  ConfiguredMember,
  LinkSettings,
  MulticastSettings,
} from "./evaluation/configuration.ts";
export { knetLinks, ringMembers } from "./evaluation/configuration.ts";
export type {
  ConfigEnvironment,
  InterfaceAddress,
  KeyFileResult,
  LogFileFailure,
} from "./evaluation/environment.ts";
export { type Evaluation, type EvaluationOptions, evaluate } from "./evaluation/evaluate.ts";
export type { LogSettings, SubsystemLogSettings } from "./evaluation/logging.ts";
export type { SystemSettings } from "./evaluation/system-settings.ts";
export {
  type CipherName,
  type CryptoSettings,
  type HashName,
  inlineKey,
  type KeySource,
} from "./evaluation/totem/crypto-settings.ts";
export type { Transport } from "./evaluation/totem/totem-draft.ts";
export type { TotemConfig } from "./evaluation/totem/totem-timers.ts";
export { type VolatileTotem, volatileTotem } from "./evaluation/totem/totem-validation.ts";
export type { Finding, Severity, StartFault } from "./findings/finding.ts";
export { withoutSecret } from "./findings/secret-lines.ts";
export { type AuthkeyFile, readAuthkey } from "./host/authkey-file.ts";
export { readConfigurationFiles } from "./host/configuration-files.ts";
export { checkDefaultsFiles } from "./host/defaults-file.ts";
export { localInterfaces } from "./host/host-environment.ts";
export {
  type CheckFileOptions,
  type ConfigurationReading,
  checkFile,
  type LoadConfigOptions,
  loadConfig,
  readConfiguration,
  readLogSettings,
} from "./host/load-config.ts";
export type { NameService } from "./host/name-service.ts";
export type { AccountLookup } from "./parser/accounts.ts";
export type { FileContent } from "./parser/file-outline.ts";
export { type ConfigurationFiles, parseConfiguration } from "./parser/parse-configuration.ts";
export type { ServiceSection } from "./parser/service-section.ts";
export { changedKeys } from "./reload/changed-keys.ts";
export { evaluateReload, type ReloadEvaluation, type ReloadStage } from "./reload/evaluate-reload.ts";
export {
  NodeReload,
  type PreparedChange,
  type ReloadPreview,
  ReloadRefusal,
  type ReloadReport,
  type ReloadTarget,
} from "./reload/node-reload.ts";
export { C_RELOAD_BEHAVIOUR, RELOAD_BEHAVIOUR, type ReloadBehaviour } from "./reload/reload-behaviour.ts";

export type { CatalogueKey, IntegerType, KeyType, KeyUse } from "./catalogue/catalogue-key.ts";
export { KEY_CATALOGUE } from "./catalogue/key-catalogue.ts";
export {
  ConfigError,
  type ConfigErrorCode,
  type ConfigErrorDetails,
  type ConfigExitCode,
  type ConfigStep,
  type FilePosition,
} from "./config-error.ts";
export { ConfigMap, type ReadonlyConfigMap, storeConfiguration } from "./config-map.ts";
export { findBindAddress } from "./evaluation/bind-address.ts";
export type { Configuration, LinkSettings, Member, MulticastSettings } from "./evaluation/configuration.ts";
export {
  type CipherWord,
  type CryptoSettings,
  type HashWord,
  inlineKey,
  type KeySource,
} from "./evaluation/crypto-settings.ts";
export type {
  ConfigEnvironment,
  InterfaceAddress,
  KeyFileFinding,
  LogFileFailure,
} from "./evaluation/environment.ts";
export { type Evaluation, type EvaluationOptions, evaluate } from "./evaluation/evaluate.ts";
export { evaluateReload, type ReloadEvaluation, type ReloadStage } from "./evaluation/evaluate-reload.ts";
export { type IpAddress, type IpFamily, ipAddress, parseIpAddress } from "./evaluation/ip-address.ts";
export type { Transport } from "./evaluation/link.ts";
export {
  LOG_LEVELS,
  type LogLevel,
  type LogSettings,
  type SubsystemLogSettings,
} from "./evaluation/logging.ts";
export { type IpVersion, namesToResolve } from "./evaluation/name-resolution.ts";
export { knetLinks, ringMembers } from "./evaluation/ring-links.ts";
export type { SystemSettings } from "./evaluation/system-settings.ts";
export type { TotemConfig } from "./evaluation/totem-timers.ts";
export { type VolatileTotem, volatileTotem } from "./evaluation/volatile-totem.ts";
export type { AccountLookup } from "./file/accounts.ts";
export type { FileContent } from "./file/file-outline.ts";
export { type ConfigurationFiles, parseConfiguration } from "./file/parse-configuration.ts";
export type { ServiceSection } from "./file/service-section.ts";
export type { Finding, Severity, StartFault } from "./findings/finding.ts";
export { type AuthkeyFile, readAuthkey } from "./node/authkey-file.ts";
export { checkDefaultsFiles } from "./node/defaults-file.ts";
export { localInterfaces } from "./node/host-environment.ts";
export {
  type CheckFileOptions,
  type ConfigurationReading,
  checkFile,
  type LoadConfigOptions,
  loadConfig,
  readConfiguration,
  readLogSettings,
} from "./node/load-config.ts";
export type { NameService } from "./node/name-service.ts";
export {
  NodeReload,
  type PreparedChange,
  ReloadRefusal,
  type ReloadReport,
  type ReloadTarget,
} from "./reload/node-reload.ts";
export { C_RELOAD_BEHAVIOUR, RELOAD_BEHAVIOUR, type ReloadBehaviour } from "./reload/reload-behaviour.ts";

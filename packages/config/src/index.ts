export { AuthkeyError, type CipherName, type HashName } from "@corosync/crypto";
export type { CatalogueKey } from "./catalogue/catalogue-key.ts";
export { KEY_CATALOGUE } from "./catalogue/key-catalogue.ts";
export { ConfigError, type ConfigErrorCode, type ConfigExitCode, type FilePosition } from "./config-error.ts";
export { ConfigMap, type ReadonlyConfigMap, type ReplacedValue } from "./config-map.ts";
export { ConfigEditError } from "./editor/config-edit-error.ts";
export {
  addNode,
  type ListedNode,
  listNodes,
  type NewNode,
  removeNode,
} from "./editor/edit-configuration.ts";
export { setValue } from "./editor/set-value.ts";
export type { Configuration, ConfiguredMember, LinkSettings } from "./evaluation/configuration.ts";
export type { Evaluation, EvaluationOptions } from "./evaluation/evaluate.ts";
export type { LogSettings } from "./evaluation/logging.ts";
export type { SystemSettings } from "./evaluation/system-settings.ts";
export type { CryptoSettings, KeySource } from "./evaluation/totem/crypto-settings.ts";
export type { TransportName } from "./evaluation/totem/totem-draft.ts";
export type { TotemTimers } from "./evaluation/totem/totem-timers.ts";
export type { Finding, Severity } from "./findings/finding.ts";
export { type AuthkeyFile, readAuthkey } from "./host/authkey-file.ts";
export { type CheckFileOptions, checkFile, type LoadConfigOptions, loadConfig } from "./host/load-config.ts";
export { parseConfig } from "./parser/parse-config.ts";
export type { ServiceSection } from "./parser/service-section.ts";

export { CfgClient } from "./client/cfg-client.ts";
export { createCfgEngine } from "./engine/cfg-engine.ts";
export type { CfgEnvironment } from "./engine/environment.ts";

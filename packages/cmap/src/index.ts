export { CmapClient } from "./client/cmap-client.ts";
export { type CmapEngineOptions, createCmapEngine } from "./engine/cmap-engine.ts";

export { createMonEngine, type MemoryUse, type MonEnvironment } from "./mon-engine.ts";
export type { Watchdog, WdEnvironment } from "./tickler.ts";
export { createWdEngine } from "./wd-engine.ts";

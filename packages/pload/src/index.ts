export { createPloadEngine, type PloadEnvironment } from "./pload-engine.ts";

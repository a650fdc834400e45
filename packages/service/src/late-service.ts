import type { ServiceEngine } from "./engine.ts";

/** A service whose module is still loading when its node starts. */
export interface LateService {
  /** The URL of the module. */
  readonly url: string;
  /**
   * Resolves with the engine. After a failure, the next call imports the module in a new process.
   * @throws Error with the reason
   */
  load(): Promise<ServiceEngine>;
  /** Ends the process of the last `load`, whose engine will not be started. */
  abandon(): void;
}

export function isLate(service: ServiceEngine | LateService): service is LateService {
  return !("id" in service);
}

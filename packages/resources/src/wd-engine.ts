import type { ServiceEngine, ServiceHost } from "@corosync/engine";
import { Tickler, type WdEnvironment } from "./tickler.ts";
import { WatchedResource } from "./watched-resource.ts";

const STATE_KEY = /^resources\.(system|process)\.([^.]+)\.state$/;

/**
 * Creates the engine of the watchdog service (wd). The service keeps restarting the countdown of a watchdog device for
 * as long as the resources in the configuration map are reported healthy.
 */
export function createWdEngine(environment: WdEnvironment): ServiceEngine {
  return new WdEngine(environment);
}

class WdEngine implements ServiceEngine {
  readonly id = 7;
  readonly name = "corosync_wd";
  readonly description = "watchdog (wd)";
  readonly subsystem = "WD";
  readonly ipcName = null;
  readonly unloadPriority = 1;
  readonly requests = [];
  readonly messages = [];
  readonly sync = null;
  #host!: ServiceHost;
  #tickler: Tickler | null = null;
  #atStop: "disarm" | "leaveArmed" = "leaveArmed";
  readonly #resources = new Map<string, WatchedResource>();
  #endTracking: () => void = () => undefined;

  constructor(readonly environment: WdEnvironment) {}

  start(host: ServiceHost): void {
    this.#host = host;
    this.#tickler = new Tickler(host, this.environment);
    for (const key of host.map.keys("resources.")) this.#watch(key);
    this.#endTracking = host.map.track("resources.", { add: true, prefix: true }, ({ key }) =>
      this.#watch(key),
    );
    if (![...this.#resources.values()].some(({ complete }) => complete))
      host.log("info", "There are no resources to watch.");
  }

  /** Only an orderly shutdown calls this. After any other end, the host may still run the cluster's resources. */
  async prepareStop(): Promise<void> {
    this.#atStop = "disarm";
  }

  stop(): void {
    this.#endTracking();
    for (const resource of this.#resources.values()) resource.stop();
    this.#tickler?.stop(this.#atStop);
  }

  /** Starts to watch a resource if this is its `state` key. */
  #watch(key: string): void {
    const name = STATE_KEY.exec(key)?.[2];
    const path = key.slice(0, -"state".length);
    if (name === undefined || this.#resources.has(path)) return;
    const resource = new WatchedResource(this.#host, path, name, () => this.environment.monotonicNs(), {
      failed: (recovery) => this.#recover(recovery),
      removed: () => this.#resources.delete(path),
    });
    this.#resources.set(path, resource);
  }

  #recover(recovery: string): void {
    if (recovery === "watchdog" || recovery === "quit") this.#tickler?.giveUp();
    else if (recovery === "reboot" || recovery === "shutdown") this.#endMachine(recovery);
  }

  /** As in C, the node continues to run if the system refuses. */
  #endMachine(how: "reboot" | "shutdown"): void {
    try {
      this.environment.endMachine(how);
    } catch (error) {
      this.#host.log(
        "error",
        `Recovery "${how}" failed, and the machine is still running: ${(error as Error).message}`,
      );
    }
  }
}

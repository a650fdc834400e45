import { LOADING_MODULE_PREFIX, type ServiceStatus } from "@corosync/cmap/internal";
import { BackOff, type LateService, statusText } from "@corosync/service/internal";
import type { TotemDriver } from "@corosync/totem";
import type { Executive } from "../executive.ts";
import type { NodePlatform } from "./platform.ts";

/**
 * Adds the services whose modules were too slow for the node's start. Until then, each has a status in the map, so the
 * node is not ready. A module that fails is loaded again with back-off, and never stops the node.
 */
export class LateServices {
  readonly #loading = new Map<LateService, BackOff>();
  #isClosed = false;

  constructor(
    services: readonly LateService[],
    readonly node: { readonly executive: Executive; readonly ring: TotemDriver },
    readonly platform: Pick<NodePlatform, "log" | "loop">,
  ) {
    const { loop } = platform;
    for (const service of services) {
      const backOff = new BackOff({
        nowMs: () => loop.now(),
        setTimer: (ms, work) => loop.setTimer(ms, work),
      });
      this.#loading.set(service, backOff);
    }
  }

  get isLoading(): boolean {
    return this.#loading.size > 0;
  }

  start(): void {
    for (const [index, service] of [...this.#loading.keys()].entries()) {
      const prefix = `${LOADING_MODULE_PREFIX}${index + 1}.`;
      const reason = `The module ${service.url} is still loading. The node has started without it.`;
      this.platform.log("SERV", "warning", reason);
      this.#publish(prefix, "joining", reason);
      void this.#load(service, prefix);
    }
  }

  /** The node still counts as loading, because it may have saved copies that the others must wait for. */
  close(): void {
    this.#isClosed = true;
    for (const [service, backOff] of this.#loading) {
      backOff.cancel();
      service.abandon();
    }
  }

  async #load(service: LateService, prefix: string): Promise<void> {
    const { executive, ring } = this.node;
    try {
      const engine = await service.load();
      while (executive.synchronizing) await synchronization(executive);
      if (this.#isClosed) return;
      const listening = executive.add(engine);
      this.#loading.delete(service);
      ring.totem.requestRing();
      // Clients wait for the service while these keys exist.
      await listening;
      for (const field of ["state", "reason"]) executive.map.delete(prefix + field);
    } catch (error) {
      if (this.#isClosed) return;
      const cause = error instanceof Error ? error.message : String(error);
      const reason = `The module ${service.url} cannot be loaded: ${cause}`;
      this.platform.log("SERV", "error", reason);
      this.#publish(prefix, "stopped", reason);
      // An engine that only failed to listen keeps running.
      if (!this.#loading.has(service)) return;
      service.abandon();
      this.#loading.get(service)?.retry(() => void this.#load(service, prefix));
    }
  }

  #publish(prefix: string, state: ServiceStatus["state"], reason: string): void {
    const { map } = this.node.executive;
    map.setString(`${prefix}reason`, statusText(reason));
    map.setString(`${prefix}state`, state);
  }
}

/** Resolves when the next synchronization is complete. */
function synchronization(executive: Executive): Promise<void> {
  return new Promise((resolve) => {
    const forget = executive.onSynchronized(() => {
      forget();
      resolve();
    });
  });
}

import { ConfigError } from "@corosync/config";
import { storeConfiguration } from "@corosync/config/internal";
import { Icmap } from "@corosync/icmap";
import { startConfiguration } from "../node/node-configuration.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";
import { configurationKeys, differences } from "./node-state.ts";
import { Violation } from "./violation.ts";

/**
 * Checks each reload (spec config 8). If a node can start with a file, the reload must give the same state as
 * the start. If it cannot, the reload must be refused and change nothing.
 */
export class ReloadChecker {
  /** The state of each node after its start or its last reload. */
  readonly #states = new WeakMap<SimulatedNode, readonly string[]>();

  /** Checks a node after it has reloaded its file. @param ok whether the node accepted the file */
  reloaded(node: SimulatedNode, ok: boolean): void {
    const state = configurationKeys(node.executive.map);
    const expected = startKeys(node);
    if (ok !== (expected !== null))
      throw new Violation(
        "reload",
        `node ${node.nodeId} ${ok ? "takes" : "refuses"} a file that ${ok ? "it can not start with" : "it can start with"}`,
      );
    const wanted = expected ?? this.#states.get(node) ?? startedKeys(node);
    const different = differences(wanted, state);
    const what = ok ? "a start gives something else" : "something has changed by a file that was refused";
    if (different !== "") throw new Violation("reload", `node ${node.nodeId}: ${what}: ${different}`);
    this.#states.set(node, state);
  }
}

/** The keys that the node would have if it started now; null when it does not start with its file. */
function startKeys(node: SimulatedNode): readonly string[] | null {
  try {
    const map = new Icmap();
    storeConfiguration(map, startConfiguration(node.loadedText ?? node.disk.configuration, node.nodeId).cmap);
    return configurationKeys(map);
  } catch (error) {
    if (error instanceof ConfigError) return null;
    throw error;
  }
}

function startedKeys(node: SimulatedNode): readonly string[] {
  const map = new Icmap();
  storeConfiguration(map, node.started.cmap);
  return configurationKeys(map);
}

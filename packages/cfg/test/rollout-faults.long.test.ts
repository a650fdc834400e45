import { describe, expect, it } from "vitest";
import { file, LONG_MS, NEW, OLD, RolloutCluster } from "./rollout-cluster.ts";

type Fault = (cluster: RolloutCluster, victim: number, others: number[]) => void;

const FAULTS: Readonly<Record<string, Fault>> = {
  "a partition": (cluster, victim, others) => cluster.split([victim], others),
  "a partition that no ring notices": (cluster, victim, others) => cluster.cut([victim], others),
  "a crash": (cluster, victim, others) => {
    cluster.remove(victim);
    cluster.split(others);
  },
  "a quick restart": (cluster, victim) => {
    cluster.restart(victim);
    cluster.split(cluster.ids);
  },
  "a power cut": (cluster) => {
    for (const id of cluster.ids) cluster.restart(id);
  },
};

describe.each([
  ["changes a setting", NEW, 1],
  ["replaces one that was written by hand", NEW, 0],
  ["removes a node", file(2, [1, 2]), 1],
])("a file that %s", (_, next, sequence) => {
  it.each(Object.keys(FAULTS))("ends on all nodes or none after %s at any step", (name) => {
    const results = new Set<string>();
    for (const victim of [1, 3])
      for (let steps = 0; ; steps++) {
        const cluster = new RolloutCluster([1, 2, 3], sequence);
        const outcome = cluster.node(1).propose(next);
        for (let step = 0; step < steps; step++) cluster.step();
        if (outcome() !== null || cluster.nodes.size < 3) break;
        FAULTS[name]!(
          cluster,
          victim,
          [1, 2, 3].filter((id) => id !== victim),
        );
        cluster.run(LONG_MS);
        // A node whose file does not list it cannot start.
        const runs = cluster.ids.filter((id) => id !== 3 || cluster.disks.get(id)!.text !== file(2, [1, 2]));
        for (const id of cluster.ids) {
          if (!runs.includes(id)) cluster.remove(id);
          else if (!cluster.nodes.has(id)) cluster.restart(id);
        }
        cluster.split(runs);
        cluster.run(1000);

        const result = outcome()?.result ?? "unknown";
        const written = [...cluster.disks.values()].some(({ history }) => history.includes(next));
        const context = `${result} after ${steps} steps, with node ${victim} struck`;
        expect(cluster.files, context).not.toContain("disk and ring differ");
        expect(cluster.node(1).store.loaded, context).toBe(cluster.node(2).store.loaded);
        if (next === NEW) expect(cluster.files, context).toEqual(Array(3).fill(written ? NEW : OLD));
        if (result === "committed") expect(cluster.node(1).store.loaded, context).toBe(next);
        else if (result !== "unknown") expect(written, context).toBe(false);
        expect(cluster.node(2).state().ring, context).toBeGreaterThan(0);
        results.add(cluster.node(2).store.loaded);
      }
    expect(results).toEqual(new Set([OLD, next]));
  });
});

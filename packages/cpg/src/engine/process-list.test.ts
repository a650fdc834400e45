import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Group, type Process } from "./group.ts";
import { ProcessList } from "./process-list.ts";

it("keeps all processes, and those of each group, sorted by node id, pid and arrival", async () => {
  const step = fc.array(fc.tuple(fc.nat(2), fc.nat(2), fc.nat(2)), { maxLength: 5 });
  const property = fc.property(fc.array(step), (steps) => {
    const groups = [0, 1, 2].map((n) => new Group(Uint8Array.of(n), n));
    const list = new ProcessList();
    let arrived: Process[] = [];
    const texts = (processes: readonly Process[]) =>
      processes.map((p) => `${p.nodeId}${p.pid}${p.group.hash}`);
    for (const toggled of steps) {
      const leaving = new Set<Process>();
      for (const [nodeId, pid, index] of toggled) {
        const known = list.find(nodeId, pid, groups[index]!);
        if (known === null) arrived.push(list.add(nodeId, pid, groups[index]!));
        else leaving.add(known);
      }
      list.remove([...leaving]);
      arrived = arrived.filter((process) => !leaving.has(process));
      const sorted = arrived.toSorted((a, b) => a.nodeId - b.nodeId || a.pid - b.pid);
      expect(texts(list.all)).toEqual(texts(sorted));
      for (const group of groups) {
        const own = sorted.filter((process) => process.group === group);
        expect(texts(group.processes)).toEqual(texts(own));
        expect(new Set(group.processesOfNode.keys())).toEqual(new Set(own.map(({ nodeId }) => nodeId)));
      }
    }
  });
  await fc.assert(property, { numRuns: 50 });
});

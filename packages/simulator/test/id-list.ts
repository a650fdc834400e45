import assert from "node:assert/strict";
import { defineService } from "@corosync/service";
import { JournalParser, piecesOf, StateMachine } from "@corosync/service/internal";
import type { ServiceDisk } from "../src/node/service-disk.ts";

export interface IdList {
  readonly ids: number[];
}

/** A service whose state lists the commands that have run. */
export const idList = defineService({
  name: "ids",
  id: 20,
  requireQuorum: true,
  initial: (): IdList => ({ ids: [] }),
  commands: { add: ({ ids }, id: number) => void ids.push(id) },
  queries: { all: ({ ids }) => ids },
});

export type IdClient = ReturnType<typeof idList.createClient>;

/** Returns the ids in the state that a journal or a backup holds. */
export function idsIn(file: Uint8Array): number[] {
  const machine = new StateMachine(idList.definition, new Map());
  for (const piece of new JournalParser().push(file).flatMap(piecesOf))
    machine.run({ type: "read", source: 0, piece });
  const view = { epochId: "", members: [], operations: [] };
  const parts = [{ source: 0, members: [] }];
  machine.run({ type: "prepare", parts, view, version: 1, startMs: 0, seed: "" });
  machine.run({ type: "accept" });
  return [...(machine.snapshot.state as IdList).ids];
}

/** Notes the commands that a node destroys by replacing its journal, without having set that journal aside. */
export class OverwrittenIds {
  /** The id of the node that has overwritten each command. */
  readonly #nodeIds = new Map<number, number>();

  watch(nodeId: number, disk: ServiceDisk): void {
    let kept = new Set<number>();
    disk.watchers.add({
      setAside: (bytes) => {
        kept = kept.union(new Set(idsIn(bytes)));
      },
      replaced: (old, next) => {
        if (old === null) return;
        const lost = new Set(idsIn(old)).difference(new Set(idsIn(next))).difference(kept);
        for (const id of lost) this.#nodeIds.set(id, nodeId);
      },
    });
  }

  /** Call it at the end of a run, because an answer may reach its caller after the journal has been replaced. */
  check(acknowledged: Iterable<number>): void {
    for (const id of acknowledged) {
      const nodeId = this.#nodeIds.get(id);
      assert.ok(nodeId === undefined, `node ${nodeId} has overwritten the acknowledged command ${id}`);
    }
  }
}

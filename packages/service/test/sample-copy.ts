import type { Copy, Head } from "../src/protocol/messages.ts";

/** Returns the description of a copy on node 1, to which no entry has been applied unless `fields` says so. */
export function sampleCopy(fields: Partial<Copy> = {}): Copy {
  return {
    epoch: { sequence: 4, round: 1, id: "epoch" },
    applied: 0,
    baseId: "base",
    timeMs: 0,
    release: { version: 1, operations: ["add"] },
    members: [1],
    lastCommands: [],
    quorateSequence: 4,
    history: [],
    hasTimers: false,
    loss: null,
    ...fields,
  };
}

export function sampleHead(applied = 0): Head {
  return { copy: sampleCopy({ applied }), nowMs: 0 };
}

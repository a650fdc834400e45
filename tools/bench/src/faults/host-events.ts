import type { LabCase, LabFault } from "@corosync/lab";

const HEALTHY = [1, 2];
const UNSTABLE = 3;
/** The senders have joined their group by then. */
const START_MS = 5000;

const STUN = { kind: "pause", node: UNSTABLE } as const;
const UNPLUG = { kind: "carrier", node: UNSTABLE } as const;
/** The carrier stays, as while a spanning tree converges. */
const BLOCK = { kind: "loss", node: UNSTABLE, link: 0, loss: 1 } as const;
const RESTART = { kind: "leave", node: UNSTABLE } as const;
const lose = (loss: number) => ({ kind: "cut", from: HEALTHY, to: [UNSTABLE], loss }) as const;

function inject<Fault>(fault: Fault, forSeconds: number, atSeconds = [0]) {
  return atSeconds.map((at) => ({ ...fault, atMs: START_MS + at * 1000, forMs: forSeconds * 1000 }));
}

const every = (seconds: number, count: number) => Array.from({ length: count }, (_, i) => i * seconds);

/** What happens to the last of three hosts. These events are selected, and say nothing about how often each occurs. */
export const HOST_EVENTS: Readonly<Record<string, readonly LabFault[]>> = {
  "is stunned for 2 s of every 5": inject(STUN, 2, every(5, 18)),
  "has no carrier for 4 s, three times": inject(UNPLUG, 4, every(12, 3)),
  "is unplugged for 10 s, three times": inject(UNPLUG, 10, [0, 20, 45]),
  "is blocked for 10 s, then for 30 s": [...inject(BLOCK, 10), ...inject(BLOCK, 30, [25])],
  "restarts Corosync after two cuts": [...inject(BLOCK, 10, [0, 15]), ...inject(RESTART, 1, [43])],
  "has no carrier for 10 s of every 15": inject(UNPLUG, 10, every(15, 6)),
  "has no carrier for 4.5 s of every 5.5": inject(UNPLUG, 4.5, every(5.5, 16)),
  "loses 20 % of what it receives": inject(lose(0.2), 90),
  "loses 40 % of what it receives": inject(lose(0.4), 90),
  "loses 70 % of what it receives": inject(lose(0.7), 90),
};

/** Makes the case of an event, in which every node sends ten messages of 1000 bytes a second. */
export function eventCase(faults: readonly LabFault[]): LabCase {
  const endMs = Math.max(...faults.map(({ atMs, forMs }) => atMs + forMs));
  return {
    nodeCount: 3,
    links: 1,
    sites: { nodes: [], lines: [] },
    senders: [...HEALTHY, UNSTABLE].map((node) => ({ node, intervalMs: 100, messageBytes: 1000 })),
    faults,
    unstable: { nodes: [UNSTABLE], healthy: HEALTHY, forMs: endMs },
  };
}

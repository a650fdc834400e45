import type { LinkConditions, NetworkConditions, Rejection } from "../network/network-conditions.ts";
import type { CutFilter } from "../network/separation.ts";

/**
 * A fault that is injected into a simulated cluster. The fault begins at the virtual time `atMs` and lasts for `forMs`,
 * both in milliseconds. All faults of a run are known before the run begins, so that it can be repeated without some of
 * them.
 */
export type Fault = { readonly atMs: number } & (
  | {
      /**
       * A network partition: only nodes on the same side can reach each other. Nodes that are not listed form one more
       * side.
       */
      readonly kind: "partition";
      readonly sides: readonly (readonly number[])[];
      readonly forMs: number;
    }
  | ({
      /** A one-way cut: packets from the nodes in `from` to the nodes in `to` are lost. */
      readonly kind: "cut";
      readonly from: readonly number[];
      readonly to: readonly number[];
      readonly forMs: number;
    } & CutFilter)
  /** Changes the network conditions for a while. Conditions that are not given come from the profile. */
  | ({ readonly kind: "network"; readonly forMs: number } & Partial<NetworkConditions>)
  /** Changes the conditions of one knet link for a while, for packets to and from these nodes. */
  | ({
      readonly kind: "link";
      readonly link: number;
      readonly nodes: readonly number[];
      readonly forMs: number;
    } & LinkConditions)
  /** A firewall rejects packets from the nodes in `from` to the nodes in `to` with "port unreachable". */
  | ({ readonly kind: "reject"; readonly forMs: number } & Rejection)
  /** The daemon is killed and restarts later. Meanwhile its host answers "port unreachable". */
  | { readonly kind: "kill"; readonly node: number; readonly forMs: number }
  /** The node is suspended, and then handles all waiting timers and packets at once. */
  | { readonly kind: "pause"; readonly node: number; readonly forMs: number }
  /** The node needs `packetMs` milliseconds to process each packet. */
  | { readonly kind: "slow"; readonly node: number; readonly packetMs: number; readonly forMs: number }
  /** Each write of the ring id, and each disk operation of a service, takes `writeMs`, but no longer than the fault lasts. */
  | { readonly kind: "disk"; readonly node: number; readonly writeMs: number; readonly forMs: number }
  /** The node's clock runs at `rate` times its normal speed. */
  | { readonly kind: "clock"; readonly node: number; readonly rate: number; readonly forMs: number }
  /** The node's send buffer is full. Sends fail if `refuses` is true, and otherwise wait until the fault ends. */
  | { readonly kind: "full"; readonly node: number; readonly refuses: boolean; readonly forMs: number }
  /** The node dies with its host, and restarts later. With `forgets` it loses its ring-id file and its services' files. */
  | { readonly kind: "crash"; readonly node: number; readonly forgets: boolean; readonly forMs: number }
  /** All nodes die at once, and restart one after the other within `forMs`. */
  | { readonly kind: "blackout"; readonly forMs: number }
  /** The node leaves cleanly and restarts later. */
  | { readonly kind: "leave"; readonly node: number; readonly forMs: number }
);

export type FaultKind = Fault["kind"];

/** Returns the time at which a fault ends, in milliseconds. */
export function endOf({ atMs, forMs }: Fault): number {
  return atMs + forMs;
}

export function describeFault({ kind, atMs: _, ...rest }: Fault): string {
  const details = Object.entries(rest).map(([name, value]) => `${name} ${describe(value)}`);
  return [kind, ...details].join("  ");
}

function describe(value: unknown): string {
  if (typeof value === "number") return String(Number(value.toFixed(3)));
  if (!Array.isArray(value)) return String(value);
  return value.map((part) => (Array.isArray(part) ? part.join("+") : String(part))).join(" ") || "none";
}

import type { Ward, WardName } from "./ward.ts";

/** The answer expected from the doctor on a node: the first cause, or `well`. */
export type Answer = string;

/** A fault in a cluster, and how to inject and heal it. */
export interface Fault {
  /** The fault, as the table of faults names it. */
  readonly title: string;
  readonly ward: WardName;
  /** The right answer of each node that is asked. */
  readonly named: Readonly<Record<number, Answer>>;
  /** Matches the text of the first cause, where its name alone could mean something else. */
  readonly says?: RegExp;
  /** The nodes that have to be in a ring without the others before the doctor is asked. */
  readonly remaining?: readonly number[];
  /** Whether only our daemon can notice the fault. It is then not played with C Corosync. */
  readonly needsOurDaemon?: boolean;
  inject(ward: Ward): Promise<unknown>;
  heal(ward: Ward): Promise<unknown>;
  /** The user who runs the doctor. Default root. */
  readonly userId?: number;
}

import type { DaemonKind } from "../daemon-node.ts";
import type { StressHistory } from "./history.ts";

/** A client of the run with what it saw and the rings its daemon was in. */
export interface Witness {
  readonly history: StressHistory;
  /** Every ring in the daemon's log. Clients are not told about all of them. */
  readonly rings: readonly string[];
  /** The content that a message of this client must have. */
  readonly expectedContent: (counter: number) => string;
  readonly kind: DaemonKind;
  /** Whether the client was still running at the end. */
  readonly survived: boolean;
}

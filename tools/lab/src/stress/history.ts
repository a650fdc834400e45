import type { DaemonKind } from "../daemon-node.ts";

/** The events that a client saw while its daemon was in one configuration of the ring. */
export interface Epoch {
  /** As the daemon's log writes it, "1.2f"; undefined before the first one is reported. */
  readonly ring: string | undefined;
  /** Ids of the nodes in that configuration. */
  readonly nodes: readonly string[];
  /** Lines of messages and of changes of the group, in order. */
  readonly events: string[];
}

/** A parsed message line. */
export interface SeenMessage {
  /** "NODEID:PID" */
  readonly sender: string;
  readonly counter: number;
  /** Counter, length and hash as `expectedStressLine` gives them. */
  readonly content: string;
}

/** Follows the growing output of one cpg-stress, and splits it at each ring change. */
export class StressHistory {
  readonly epochs: Epoch[] = [{ ring: undefined, nodes: [], events: [] }];
  /** The number of the client's own messages that were delivered back to it. */
  ownCount = 0;
  messageCount = 0;
  /** The group's members, sorted, as the last change has them: "1:77 2:78". */
  members = "";
  readonly #lines: readonly string[];
  readonly #ownPrefix: string;
  #next = 0;

  /** @param address the client's own, "NODEID:PID" */
  constructor(
    readonly title: string,
    readonly address: string,
    lines: readonly string[],
  ) {
    this.#lines = lines;
    this.#ownPrefix = `message ${address.replace(":", " ")} `;
  }

  /** Reads the lines that came since the last call. */
  read(): this {
    while (this.#next < this.#lines.length) this.#readLine(this.#lines[this.#next++]!);
    return this;
  }

  #readLine(line: string): void {
    if (line.startsWith("message ")) {
      this.epochs.at(-1)!.events.push(line);
      this.messageCount++;
      if (line.startsWith(this.#ownPrefix)) this.ownCount++;
    } else if (line.startsWith("confchg ")) {
      this.epochs.at(-1)!.events.push(line);
      const members = /^confchg members(.*) left/.exec(line)?.[1] ?? "";
      this.members = members.trim().split(" ").sort().join(" ");
    } else if (line.startsWith("configuration ")) {
      const [, ring, ...nodes] = line.split(" ");
      // A client that joins while services synchronize may be notified twice.
      if (this.epochs.at(-1)!.ring !== ring) this.epochs.push({ ring, nodes, events: [] });
    }
  }
}

/** @returns undefined for a line that is not a message */
export function seenMessage(line: string): SeenMessage | undefined {
  if (!line.startsWith("message ")) return undefined;
  const [, nodeId, pid, counter, length, hash] = line.split(" ");
  return {
    sender: `${nodeId}:${pid}`,
    counter: Number(counter),
    content: `${counter} ${length} ${hash}`,
  };
}

/** A client of the run with what it saw and the rings its daemon was in. */
export interface ClientRecord {
  readonly history: StressHistory;
  /** Every ring in the daemon's log. Not all of them are reported to clients. */
  readonly rings: readonly string[];
  /** The content that a message of this client must have. */
  readonly expectedContent: (counter: number) => string;
  readonly kind: DaemonKind;
  /** Whether the client was still running at the end. */
  readonly survived: boolean;
}

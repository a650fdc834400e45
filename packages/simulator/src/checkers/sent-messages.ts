/** A process that multicasts, and how many messages it has sent. */
export interface SendingProcess {
  /** `node/pid`. */
  readonly name: string;
  count: number;
}

/** A number greater than every node id. */
const NODES = 1024;

/** Counts the messages that each process has sent. An ended process is kept while its messages may still arrive. */
export class SentMessages {
  // The keys are numbers, to avoid building a string for every received message.
  readonly #processes = new Map<number, SendingProcess>();

  /** Registers a new process. */
  begin(nodeId: number, pid: number): SendingProcess {
    const process = { name: `${nodeId}/${pid}`, count: 0 };
    this.#processes.set(keyOf(nodeId, pid), process);
    return process;
  }

  /** Returns the process, or null if it is unknown. */
  of(nodeId: number, pid: number): SendingProcess | null {
    return this.#processes.get(keyOf(nodeId, pid)) ?? null;
  }

  forget(nodeId: number, pid: number): void {
    this.#processes.delete(keyOf(nodeId, pid));
  }
}

function keyOf(nodeId: number, pid: number): number {
  return pid * NODES + nodeId;
}

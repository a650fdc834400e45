import { type Cluster, CsError } from "@corosync/client";

export interface DaemonConnectionOptions {
  /** Connects to the daemon of this node. */
  readonly connect: (signal: AbortSignal) => Promise<Cluster>;
  /** Called when the daemon stops answering, and when it answers again. */
  readonly log: (line: string) => void;
  /** The timeout for the daemon's answers. */
  readonly timeoutMs: number;
  /** Called for each new connection, to start its subscriptions. @throws CsError */
  readonly connected: (cluster: Cluster, signal: AbortSignal) => Promise<void>;
}

/** A connection to a daemon that may die, hang or restart. Each request reconnects if necessary. */
export class DaemonConnection {
  /** The reason why the last request failed, or null if it succeeded. */
  trouble: string | null = null;
  readonly #options: DaemonConnectionOptions;
  #cluster: Promise<Cluster> | null = null;

  constructor(options: DaemonConnectionOptions) {
    this.#options = options;
  }

  /** Runs a request. Returns null if the daemon does not answer. @throws any error but a CsError or a timeout */
  async ask<T>(question: (cluster: Cluster, signal: AbortSignal) => Promise<T>): Promise<T | null> {
    const { log, timeoutMs } = this.#options;
    const patience = AbortSignal.timeout(timeoutMs);
    const connecting = this.#cluster ?? this.#connect(patience);
    this.#cluster = connecting;
    try {
      const answer = await question(await connecting, patience);
      if (this.trouble !== null) log("The daemon answers again.");
      this.trouble = null;
      return answer;
    } catch (error) {
      if (!patience.aborted && !(error instanceof CsError)) throw error;
      const reason = patience.aborted ? `no answer within ${timeoutMs / 1000} s` : (error as CsError).message;
      if (reason !== this.trouble) log(`There are no metrics of the daemon: ${reason}`);
      this.trouble = reason;
      // Another request may already have reconnected.
      if (this.#cluster === connecting) await this.close();
      return null;
    }
  }

  async #connect(signal: AbortSignal): Promise<Cluster> {
    const cluster = await this.#options.connect(signal);
    try {
      await this.#options.connected(cluster, signal);
      return cluster;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  /** Closes the connection. The next request opens a new one. */
  async close(): Promise<void> {
    const closing = this.#cluster;
    this.#cluster = null;
    await closing?.then(
      (cluster) => cluster.close(),
      () => undefined,
    );
  }
}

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
  error: string | null = null;
  /** The number of connections that have been opened. */
  count = 0;
  readonly #options: DaemonConnectionOptions;
  #cluster: Promise<Cluster> | null = null;

  constructor(options: DaemonConnectionOptions) {
    this.#options = options;
  }

  /** Runs a request. Returns null if the daemon does not answer. @throws any error but a CsError or a timeout */
  async ask<T>(send: (cluster: Cluster, signal: AbortSignal) => Promise<T>): Promise<T | null> {
    const { log, timeoutMs } = this.#options;
    const signal = AbortSignal.timeout(timeoutMs);
    const connecting = this.#cluster ?? this.#connect(signal);
    this.#cluster = connecting;
    try {
      const answer = await send(await connecting, signal);
      if (this.error !== null) log("Reconnected to the daemon.");
      this.error = null;
      return answer;
    } catch (error) {
      if (!signal.aborted && !(error instanceof CsError)) throw error;
      const reason = signal.aborted ? `no response within ${timeoutMs / 1000} s` : (error as CsError).message;
      if (reason !== this.error) log(`Cannot read metrics from the daemon: ${reason}`);
      this.error = reason;
      // Another request may already have reconnected.
      if (this.#cluster === connecting) await this.close();
      return null;
    }
  }

  async #connect(signal: AbortSignal): Promise<Cluster> {
    const cluster = await this.#options.connect(signal);
    try {
      await this.#options.connected(cluster, signal);
      this.count++;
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

import type { ServerResponse } from "node:http";
import type { NodeStatus } from "@corosync/client/internal";
import { Browsers } from "./browsers.ts";
import type { DaemonConnection } from "./daemon-connection.ts";
import { readGroups } from "./group-reading.ts";
import { pageCluster, sampleBetween, type TimedState } from "./page-cluster.ts";
import type { PageMessage } from "./page-state.ts";
import type { RingWatch } from "./ring-watch.ts";
import { readVoteSituation } from "./vote-situation.ts";
import { criticalVoters } from "./what-if.ts";

const INTERVAL_MS = 1000;
/** The additional pause between readings while no page is open. */
const UNWATCHED_INTERVAL_MS = 15_000;
const GROUPS_INTERVAL_MS = 5000;
/** The pause per request, so that a large cluster is polled less often. A request costs the daemon about 10 µs. */
const PAUSE_PER_REQUEST_MS = 2;
const REQUESTS_PER_NODE = 16;
const REQUESTS_PER_LINK = 10;
const SAMPLES_MAX = 600;

/** Reads the daemon's state, once for all browsers, and sends them what has changed. */
export class PageFeed {
  readonly #connection: DaemonConnection;
  readonly #ring: RingWatch;
  readonly #readState: () => Promise<NodeStatus | null>;
  readonly #browsers = new Browsers();
  #view: Required<PageMessage> = {
    error: null,
    cluster: null,
    readMs: null,
    critical: null,
    samples: [],
    history: [],
    groups: null,
  };
  #before: TimedState | null = null;
  /** Whether the view is too old to show. Browsers then get all of it after the next reading. */
  #isOutdated = false;
  #groupsDueMs = 0;
  #isClosed = false;
  #endPause: (reason: "opened" | "closed") => void = () => undefined;

  /** @param readState reads the cluster's state, or returns null if the daemon does not answer */
  constructor(connection: DaemonConnection, ring: RingWatch, readState: () => Promise<NodeStatus | null>) {
    this.#connection = connection;
    this.#ring = ring;
    this.#readState = readState;
  }

  /** Polls the daemon until `close` is called. @throws any error that does not come from the daemon */
  async run(): Promise<void> {
    while (!this.#isClosed) {
      const requests = await this.#readCluster();
      const nowMs = performance.now();
      if (requests > 0 && this.#browsers.count > 0 && nowMs >= this.#groupsDueMs) {
        this.#groupsDueMs = nowMs + GROUPS_INTERVAL_MS;
        await this.#readGroups();
      }
      await this.#pause(Math.max(INTERVAL_MS, requests * PAUSE_PER_REQUEST_MS));
      if (this.#browsers.count === 0) await this.#pauseUnwatched();
    }
  }

  #pauseUnwatched(): Promise<void> {
    this.#isOutdated = true;
    // The groups are read only while a page is open.
    this.#view = { ...this.#view, groups: null };
    this.#groupsDueMs = 0;
    return this.#pause(UNWATCHED_INTERVAL_MS, true);
  }

  /** Sends a browser the current view, followed by updates. */
  open(response: ServerResponse): void {
    this.#browsers.add(response, this.#isOutdated ? null : this.#view);
    this.#endPause("opened");
  }

  close(): void {
    this.#isClosed = true;
    this.#endPause("closed");
    this.#browsers.close();
  }

  /** @param isOptional whether the pause ends early when a browser connects */
  #pause(ms: number, isOptional = false): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms);
      this.#endPause = (reason) => {
        if (reason === "opened" && !isOptional) return;
        clearTimeout(timer);
        resolve();
      };
    });
  }

  /** @returns the approximate number of requests that the daemon answered */
  async #readCluster(): Promise<number> {
    const state = await this.#readState();
    const now = state && { timeMs: Date.now(), state };
    const situation = state?.quorate ? await this.#connection.ask(readVoteSituation) : null;
    const update: Writable<PageMessage> = { error: this.#connection.error };
    if (now !== null) {
      update.cluster = pageCluster(now.state);
      update.readMs = now.timeMs;
      update.critical = situation && criticalVoters(situation, this.#ring.isC, now.state.quarantines);
    }
    if (now !== null && this.#before !== null) update.samples = [sampleBetween(this.#before, now)];
    this.#before = now;
    if (this.#ring.rings !== this.#view.history) update.history = this.#ring.rings;
    this.#publish(update);
    if (state === null) return 0;
    const { statistics, nodes, links } = state;
    return (
      Object.keys(statistics).length + REQUESTS_PER_NODE * nodes.length + REQUESTS_PER_LINK * links.length
    );
  }

  async #readGroups(): Promise<void> {
    const groups = await this.#connection.ask(readGroups);
    const hasChanged = groups !== null && JSON.stringify(groups) !== JSON.stringify(this.#view.groups);
    if (hasChanged) this.#publish({ error: this.#connection.error, groups });
  }

  #publish(update: PageMessage): void {
    const samples = [...this.#view.samples, ...(update.samples ?? [])].slice(-SAMPLES_MAX);
    this.#view = { ...this.#view, ...update, samples };
    this.#browsers.broadcast(this.#isOutdated ? this.#view : update);
    this.#isOutdated = false;
  }
}

type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

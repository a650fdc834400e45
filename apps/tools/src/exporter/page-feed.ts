import type { ServerResponse } from "node:http";
import type { ClusterState } from "../cluster-state.ts";
import { Browsers } from "./browsers.ts";
import type { DaemonConnection } from "./daemon-connection.ts";
import { readGroups } from "./group-reading.ts";
import { pageCluster, sampleBetween, type TimedState } from "./page-cluster.ts";
import type { PageMessage } from "./page-state.ts";
import type { RingWatch } from "./ring-watch.ts";

const INTERVAL_MS = 1000;
/** The additional pause between readings while no page is open. */
const UNWATCHED_INTERVAL_MS = 15_000;
const GROUPS_INTERVAL_MS = 5000;
/** The pause per request, so that a large cluster is polled less often. A request costs the daemon about 10 µs. */
const REST_MS = 2;
const QUESTIONS_PER_NODE = 6;
const SAMPLES_MAX = 600;

/** Reads the daemon's state, once for all browsers, and sends them what has changed. */
export class PageFeed {
  readonly #link: DaemonConnection;
  readonly #ring: RingWatch;
  readonly #readState: () => Promise<ClusterState | null>;
  readonly #browsers = new Browsers();
  #view: Required<PageMessage> = { trouble: null, cluster: null, samples: [], history: [], groups: null };
  #before: TimedState | null = null;
  #groupsDueMs = 0;
  #isClosed = false;
  #endRest: (reason: "opened" | "closed") => void = () => undefined;

  /** @param readState reads the cluster's state, or returns null if the daemon does not answer */
  constructor(link: DaemonConnection, ring: RingWatch, readState: () => Promise<ClusterState | null>) {
    this.#link = link;
    this.#ring = ring;
    this.#readState = readState;
  }

  /** Polls the daemon until `close` is called. @throws any error that does not come from the daemon */
  async run(): Promise<void> {
    while (!this.#isClosed) {
      const questions = await this.#readCluster();
      const nowMs = performance.now();
      if (questions > 0 && this.#browsers.count > 0 && nowMs >= this.#groupsDueMs) {
        this.#groupsDueMs = nowMs + GROUPS_INTERVAL_MS;
        await this.#readGroups();
      }
      await this.#rest(Math.max(INTERVAL_MS, questions * REST_MS));
      if (this.#browsers.count === 0) await this.#rest(UNWATCHED_INTERVAL_MS, true);
    }
  }

  /** Sends a browser the current view, followed by updates. */
  open(response: ServerResponse): void {
    this.#browsers.add(response, this.#view);
    // The last reading may be old when nobody has watched.
    this.#endRest("opened");
  }

  close(): void {
    this.#isClosed = true;
    this.#endRest("closed");
    this.#browsers.close();
  }

  /** @param isOptional whether the pause ends early when a browser connects */
  #rest(ms: number, isOptional = false): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms);
      this.#endRest = (reason) => {
        if (reason === "opened" && !isOptional) return;
        clearTimeout(timer);
        resolve();
      };
    });
  }

  /** @returns the approximate number of requests that the daemon answered */
  async #readCluster(): Promise<number> {
    const state = await this.#readState();
    const news: Writable<PageMessage> = { trouble: this.#link.trouble };
    const now = state && { timeMs: Date.now(), state };
    if (now !== null) news.cluster = pageCluster(now.state);
    if (now !== null && this.#before !== null) news.samples = [sampleBetween(this.#before, now)];
    this.#before = now;
    if (this.#ring.rings !== this.#view.history) news.history = this.#ring.rings;
    this.#tell(news);
    return state === null ? 0 : state.statistics.size + QUESTIONS_PER_NODE * state.nodes.length;
  }

  async #readGroups(): Promise<void> {
    const groups = await this.#link.ask(readGroups);
    const isNews = groups !== null && JSON.stringify(groups) !== JSON.stringify(this.#view.groups);
    if (isNews) this.#tell({ trouble: this.#link.trouble, groups });
  }

  #tell(news: PageMessage): void {
    const samples = [...this.#view.samples, ...(news.samples ?? [])].slice(-SAMPLES_MAX);
    this.#view = { ...this.#view, ...news, samples };
    this.#browsers.tell(news);
  }
}

type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

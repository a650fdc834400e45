import type { DaemonConnection } from "./daemon-connection.ts";
import { readGroups } from "./group-reading.ts";
import { emptySample, isOneState, pageCluster, sampleBetween, type TimedState } from "./page-cluster.ts";
import { PageRevisions } from "./page-revisions.ts";
import { pageServices } from "./page-services.ts";
import type { PageMessage } from "./page-state.ts";
import type { RingWatch } from "./ring-watch.ts";
import { readVoteSituation } from "./vote-situation.ts";
import { criticalVoters } from "./what-if.ts";

const INTERVAL_MS = 1000;
/** A page counts as open for this long after its last request. */
const WATCHED_MS = 3000;
/** The additional pause between readings while no page is open. */
const UNWATCHED_INTERVAL_MS = 15_000;
const GROUPS_INTERVAL_MS = 5000;
/** The pause per request, so that a large cluster is polled less often. A request costs the daemon about 10 µs. */
const PAUSE_PER_REQUEST_MS = 2;
const REQUESTS_PER_NODE = 16;
const REQUESTS_PER_LINK = 10;

/** Reads the daemon's state, once for all browsers, and tells them what has changed. */
export class PageFeed {
  readonly #connection: DaemonConnection;
  readonly #ring: RingWatch;
  readonly #readState: () => Promise<TimedState["state"] | null>;
  readonly #revisions = new PageRevisions();
  /** The previous reading, and the number of the connection on which it was made. */
  #before: (TimedState & { readonly connection: number }) | null = null;
  /** Browsers wait for this promise. It is pending while the data is too old to show. */
  #fresh = Promise.withResolvers<void>();
  #watchedUntilMs = 0;
  #groupsDueMs = 0;
  #isClosed = false;
  #endPause: (reason: "asked" | "closed") => void = () => undefined;

  /** @param readState reads the cluster's state, or returns null if the daemon does not answer */
  constructor(
    connection: DaemonConnection,
    ring: RingWatch,
    readState: () => Promise<TimedState["state"] | null>,
  ) {
    this.#connection = connection;
    this.#ring = ring;
    this.#readState = readState;
  }

  /** Polls the daemon until `close` is called. @throws any error that does not come from the daemon */
  async run(): Promise<void> {
    while (!this.#isClosed) {
      const requests = await this.#readCluster();
      this.#fresh.resolve();
      const nowMs = performance.now();
      if (requests > 0 && nowMs < this.#watchedUntilMs && nowMs >= this.#groupsDueMs) {
        this.#groupsDueMs = nowMs + GROUPS_INTERVAL_MS;
        const groups = await this.#connection.ask(readGroups);
        if (groups !== null) this.#revisions.add({ groups });
      }
      await this.#pause(Math.max(INTERVAL_MS, requests * PAUSE_PER_REQUEST_MS));
      if (performance.now() >= this.#watchedUntilMs) await this.#pauseUnwatched();
    }
  }

  #pauseUnwatched(): Promise<void> {
    this.#fresh = Promise.withResolvers();
    // The groups are read only while a page is open.
    this.#revisions.add({ groups: null });
    this.#groupsDueMs = 0;
    return this.#pause(UNWATCHED_INTERVAL_MS, true);
  }

  /** Returns a server-sent event with the changes since a browser's last event, or with everything if it had none. */
  async eventAfter(lastEventId?: string): Promise<string> {
    this.#watchedUntilMs = performance.now() + WATCHED_MS;
    this.#endPause("asked");
    await this.#fresh.promise;
    return this.#revisions.eventAfter(lastEventId);
  }

  close(): void {
    this.#isClosed = true;
    this.#endPause("closed");
  }

  /** @param isOptional whether the pause ends early when a browser asks */
  #pause(ms: number, isOptional = false): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms);
      this.#endPause = (reason) => {
        if (reason === "asked" && !isOptional) return;
        clearTimeout(timer);
        resolve();
      };
    });
  }

  /** @returns the approximate number of requests that the daemon answered */
  async #readCluster(): Promise<number> {
    const state = await this.#readState();
    const timeMs = Date.now();
    const now = state && { timeMs, state, connection: this.#connection.count };
    // Between two connections the daemon was away, and the second one may lead to another daemon.
    const before = this.#before?.connection === now?.connection ? this.#before : null;
    const sample = now && before ? sampleBetween(before, now) : emptySample(timeMs);
    this.#before = now;
    const view = now && (await this.#readView(before, now));
    this.#revisions.add({
      error: this.#connection.error,
      samples: [sample],
      ...view,
    });
    if (state === null) return 0;
    const { statistics, nodes, links } = state;
    return (
      Object.keys(statistics).length + REQUESTS_PER_NODE * nodes.length + REQUESTS_PER_LINK * links.length
    );
  }

  /** Reads what the page needs in addition to a status. Returns null if the daemon does not answer. */
  #readView(before: TimedState | null, now: TimedState): Promise<PageMessage | null> {
    const { state } = now;
    const ring = this.#ring;
    return this.#connection.ask(async (cluster, signal) => {
      const situation = state.quorate ? await readVoteSituation(cluster, signal) : null;
      await ring.readHistory(cluster, signal);
      // The event of a change may still be on its way, so the daemon is asked as well.
      const isQuorate = await cluster.quorum.isQuorate(signal);
      const isSettled = isQuorate === state.quorate && isOneState(state, ring.present);
      return {
        cluster: {
          ...pageCluster(state),
          ...(!isSettled && { quorate: null }),
          services: pageServices(before, now),
        },
        critical: isSettled && situation ? criticalVoters(situation, ring.isC, state.quarantines) : null,
        history: ring.rings,
        readMs: now.timeMs,
      };
    });
  }
}

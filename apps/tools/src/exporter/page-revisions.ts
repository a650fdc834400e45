/**
 * Tells each browser what has changed since its last request.
 *
 * A browser opens at most six HTTP/1.1 connections to a server, for all of its tabs together. If each tab kept a stream
 * open, six tabs could make no further request, and a seventh would not load. So a response has one server-sent event,
 * and then ends. The browser's `EventSource` repeats the request by itself, with the id of the last event that it has
 * received. Unlike a script's timer, it is not slowed down in a hidden tab.
 */
import { randomUUID } from "node:crypto";
import { type PageMessage, SAMPLES_MAX, type Sample } from "./page-state.ts";

/** How long a browser waits between two requests. */
const RETRY_MS = 500;

/** A value, and the number of the update that brought it. */
interface Revised<T> {
  readonly revision: number;
  readonly value: T;
}

/** The page's data, with the revision in which each part last changed. */
export class PageRevisions {
  /** The start of each event id. It distinguishes the ids of an earlier run of the exporter. */
  readonly #prefix = `${randomUUID()}/`;
  /** The fields of `PageMessage` other than `samples`, in JSON. */
  readonly #fields = new Map<string, Revised<string>>();
  #samples: readonly Revised<Sample>[] = [];
  #revision = 0;

  add({ samples = [], ...fields }: PageMessage): void {
    const revision = ++this.#revision;
    for (const [name, field] of Object.entries(fields)) {
      const value = JSON.stringify(field);
      if (value !== this.#fields.get(name)?.value) this.#fields.set(name, { revision, value });
    }
    this.#samples = [...this.#samples, ...samples.map((value) => ({ revision, value }))].slice(-SAMPLES_MAX);
  }

  /** Returns a response's body. It has no data if there has been no update, so that the page notices when it is old. */
  eventAfter(lastEventId = ""): string {
    const known = lastEventId.startsWith(this.#prefix) ? Number(lastEventId.slice(this.#prefix.length)) : 0;
    const head = `retry: ${RETRY_MS}\nid: ${this.#prefix}${this.#revision}\n`;
    if (known === this.#revision) return `${head}\n`;
    const samples = this.#samples.flatMap(({ revision, value }) => (revision > known ? value : []));
    const fields = [...this.#fields].flatMap(([name, { revision, value }]) =>
      revision > known ? `"${name}":${value}` : [],
    );
    return `${head}data: {${[...fields, `"samples":${JSON.stringify(samples)}`].join()}}\n\n`;
  }
}

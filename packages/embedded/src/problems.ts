import type { Icmap } from "@corosync/icmap";

/** Each key under this prefix of the node's map holds the text of a problem, for as long as that lasts. */
export const PROBLEM_PREFIX = "runtime.problems.";

export interface Problem {
  readonly text: string;
  /** Whether it is only listed, and not worth a warning. */
  readonly isQuiet?: boolean;
}

/** The mistakes in the options that a running node has noticed. Each is reported once, and listed while it lasts. */
export class Problems {
  readonly #texts = new Map<string, string>();
  readonly #timers = new Map<string, NodeJS.Timeout>();
  #map: Icmap | null = null;

  constructor(readonly warn: (text: string) => void) {}

  /** Lists the problems in the map of the node, which has started now. */
  publishIn(map: Icmap): void {
    this.#map = map;
    for (const [id, text] of this.#texts) map.setString(PROBLEM_PREFIX + id, text.toWellFormed());
  }

  /** Lists a problem that ends unless it is reported again within `forMs`. It warns only when the problem begins. */
  reportFor(forMs: number, id: string, text: string): void {
    const timer = this.#timers.get(id);
    if (timer !== undefined) {
      timer.refresh();
    } else {
      const expiry = setTimeout(() => this.#end(id), forMs).unref();
      this.#timers.set(id, expiry);
      this.warn(text);
    }
    this.#list(id, text);
  }

  /** Replaces the problems whose ids begin with `prefix`. It warns only of those that begin. */
  replace(prefix: string, problems: ReadonlyMap<string, Problem>): void {
    for (const id of this.#texts.keys())
      if (id.startsWith(prefix) && !problems.has(id.slice(prefix.length))) this.#end(id);
    for (const [id, { text, isQuiet }] of problems) {
      if (!isQuiet && !this.#texts.has(prefix + id)) this.warn(text);
      this.#list(prefix + id, text);
    }
  }

  #list(id: string, text: string): void {
    if (this.#texts.get(id) === text) return;
    this.#texts.set(id, text);
    this.#map?.setString(PROBLEM_PREFIX + id, text.toWellFormed());
  }

  #end(id: string): void {
    clearTimeout(this.#timers.get(id));
    this.#timers.delete(id);
    const wasListed = this.#texts.delete(id);
    if (wasListed) this.#map?.delete(PROBLEM_PREFIX + id);
  }
}

import type { Claim } from "./protocol.ts";

interface Link {
  readonly claim: Claim;
  previous: Link | null;
  next: Link | null;
}

/**
 * The claims for one lock, oldest first. A `Set` would not do: to find its first member, V8 steps over all that were
 * deleted before it, so passing a lock through a long queue would take quadratic time.
 */
export class ClaimQueue {
  readonly #links = new Map<Claim, Link>();
  #first: Link | null = null;
  #last: Link | null = null;

  get size(): number {
    return this.#links.size;
  }

  get first(): Claim | undefined {
    return this.#first?.claim;
  }

  add(claim: Claim): this {
    const link: Link = { claim, previous: this.#last, next: null };
    if (this.#last === null) this.#first = link;
    else this.#last.next = link;
    this.#last = link;
    this.#links.set(claim, link);
    return this;
  }

  /** Returns false if the claim was not in the queue. */
  delete(claim: Claim): boolean {
    const link = this.#links.get(claim);
    if (link === undefined) return false;
    if (link.previous === null) this.#first = link.next;
    else link.previous.next = link.next;
    if (link.next === null) this.#last = link.previous;
    else link.next.previous = link.previous;
    return this.#links.delete(claim);
  }
}

/** The result of the self-check. */
export interface Verdict {
  readonly passed: boolean;
  /** A one-sentence summary for the user. */
  readonly text: string;
}

/**
 * Remembers what each node delivered, in its order, and says whether all delivered the same: every
 * message sent, once, in one order. Messages are identified by their texts, which must be unique.
 */
export class OrderCheck {
  readonly #delivered = new Map<number, string[]>();
  readonly #sent = new Set<string>();

  constructor(nodes: readonly number[]) {
    for (const node of nodes) this.#delivered.set(node, []);
  }

  sent(message: string): void {
    this.#sent.add(message);
  }

  delivered(node: number, message: string): void {
    this.#delivered.get(node)?.push(message);
  }

  /** Whether every node has delivered as many messages as were sent. */
  get complete(): boolean {
    return [...this.#delivered.values()].every((messages) => messages.length >= this.#sent.size);
  }

  verdict(): Verdict {
    const fault = this.#fault();
    if (fault !== null) return { passed: false, text: fault };
    const nodes = this.#delivered.size === 1 ? "1 node" : `all ${this.#delivered.size} nodes`;
    return {
      passed: true,
      text: `${nodes} delivered the same ${this.#sent.size} messages in the same order`,
    };
  }

  #fault(): string | null {
    if (this.#sent.size === 0) return "no message was sent";
    const [first, ...others] = this.#delivered;
    if (first === undefined) return "there is no node";
    const [node, messages] = first;
    for (const [other, theirs] of others) {
      const longer = theirs.length > messages.length ? theirs : messages;
      const at = longer.findIndex((_, index) => messages[index] !== theirs[index]);
      if (at === -1) continue;
      const [one, another] = [messages[at] ?? "nothing", theirs[at] ?? "nothing"];
      return `delivery ${at + 1} was ${one} on node ${node} but ${another} on node ${other}`;
    }
    const unique = new Set(messages);
    if (unique.size !== messages.length) return `node ${node} delivered a message twice`;
    const lost = [...this.#sent].find((message) => !unique.has(message));
    if (lost !== undefined) return `${lost} was sent but node ${node} did not deliver it`;
    const invented = messages.find((message) => !this.#sent.has(message));
    return invented === undefined ? null : `node ${node} delivered ${invented}, which was never sent`;
  }
}

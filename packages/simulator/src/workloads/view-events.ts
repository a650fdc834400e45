/** The events that a process saw in a view, in its order: messages and changes of the group. */
export class ViewEvents {
  /** The sender of each message, or the text of a change. Parallel arrays save memory in long views. */
  readonly #subjects: string[] = [];
  /** Number of each message, -1 for a change. */
  readonly #numbers: number[] = [];

  message(sender: string, number: number): void {
    this.#subjects.push(sender);
    this.#numbers.push(number);
  }

  change(text: string): void {
    this.#subjects.push(text);
    this.#numbers.push(-1);
  }

  /** Messages as `node/pid:number`, changes as `view:...`. */
  names(): string[] {
    return this.#subjects.map((subject, i) => {
      const number = this.#numbers[i]!;
      return number < 0 ? `view:${subject}` : `${subject}:${number}`;
    });
  }
}

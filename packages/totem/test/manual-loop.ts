import type { EventLoop } from "../src/driver/event-loop.ts";

/** An event loop whose turns and timers a test runs by hand. */
export class ManualLoop implements EventLoop {
  readonly timers = new Set<() => void>();
  readonly #tasks: (() => void)[] = [];
  readonly now = () => 0;
  readonly random = () => 0;

  schedule(task: () => void): void {
    this.#tasks.push(task);
  }

  setTimer(_delayMs: number, task: () => void): () => void {
    this.timers.add(task);
    return () => this.timers.delete(task);
  }

  turn(): void {
    for (const task of this.#tasks.splice(0)) task();
  }

  expireTimers(): void {
    for (const task of [...this.timers]) if (this.timers.delete(task)) task();
  }
}

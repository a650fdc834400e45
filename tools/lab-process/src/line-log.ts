import { type PendingWait, testRun } from "./test-run.ts";

/** More lines than any scenario prints; beyond it lines are counted but not kept. */
const MAX_LINES = 500_000;
const TAIL_LINES = 25;
const DEFAULT_TIMEOUT_MS = 60_000;

export interface WaitOptions {
  /** Default: none in a test, which has its own timeout, and otherwise 60 s. */
  readonly timeoutMs?: number | undefined;
  /** Index of the first line to look at. Default 0: lines printed before the call count too. */
  readonly from?: number;
}

/** A wait timed out, or the process ended first. The message includes the last lines of output. */
export class WaitError extends Error {
  override readonly name = "WaitError";
}

/** Collects a process's output lines, and lets callers wait for future ones. */
export class LineLog {
  readonly lines: string[] = [];
  /** The output exactly as it was printed, including an unfinished line. */
  text = "";
  /** Lines that were thrown away because the log was full. */
  droppedCount = 0;
  #partial = "";
  #endReason: string | undefined;
  /** For each wait, a function that settles it if it can. */
  readonly #waits = new Set<() => void>();

  /** @param errors a log whose last lines the errors of this one include too */
  constructor(
    readonly title: string,
    readonly errors?: LineLog,
  ) {
    if (testRun.active) testRun.logs.add(this);
  }

  get ended(): boolean {
    return this.#endReason !== undefined;
  }

  append(text: string): void {
    if (this.droppedCount === 0) this.text += text;
    const parts = (this.#partial + text).split("\n");
    this.#partial = parts.pop() ?? "";
    for (const line of parts) {
      if (this.lines.length < MAX_LINES) this.lines.push(line);
      else this.droppedCount++;
    }
    for (const check of this.#waits) check();
  }

  /** No more lines will come; waits that are not satisfied now fail with the reason. */
  end(reason: string): void {
    if (this.#partial !== "") this.lines.push(this.#partial);
    this.#endReason = reason;
    for (const check of this.#waits) check();
  }

  /** Resolves with the first line that matches, whether it is there already or still to come. */
  waitFor(pattern: RegExp, options: WaitOptions = {}): Promise<string> {
    let next = options.from ?? 0;
    const find = () => {
      while (next < this.lines.length) {
        const line = this.lines[next++]!;
        if (pattern.test(line)) return line;
      }
      return undefined;
    };
    return this.until(find, String(pattern), options);
  }

  /**
   * Resolves with the first result of `condition` that is not undefined. The condition is evaluated now and whenever
   * output arrives.
   */
  until<T>(condition: () => T | undefined, what: string, options: WaitOptions = {}): Promise<T> {
    const { timeoutMs = testRun.active ? undefined : DEFAULT_TIMEOUT_MS } = options;
    return new Promise<T>((resolve, reject) => {
      const finish = () => {
        clearTimeout(timer);
        this.#waits.delete(check);
        testRun.pendingWaits.delete(wait);
      };
      const fail = (reason: string) => {
        finish();
        reject(this.#waitError(reason));
      };
      const wait: PendingWait = {
        explain: () => this.#waitError(`no ${what}`),
        cancel: () => fail(`no ${what} before the test ended`),
      };
      const check = () => {
        const value = condition();
        if (value !== undefined) {
          finish();
          resolve(value);
        } else if (this.#endReason !== undefined) fail(`no ${what}: ${this.#endReason}`);
      };
      let timer: NodeJS.Timeout | undefined;
      if (timeoutMs !== undefined)
        timer = setTimeout(() => fail(`no ${what} within ${timeoutMs} ms`), timeoutMs);
      testRun.pendingWaits.add(wait);
      this.#waits.add(check);
      check();
    });
  }

  /** Resolves when the output contains a text, or matches a pattern, which may span several lines. */
  async waitForText(wanted: string | RegExp): Promise<void> {
    const isThere = () => (typeof wanted === "string" ? this.text.includes(wanted) : wanted.test(this.text));
    await this.until(() => isThere() || undefined, `"${wanted}"`);
  }

  #waitError(reason: string): WaitError {
    const output = [this.tail(), this.errors?.tail() ?? ""].join("\n").trimEnd();
    return new WaitError(`${this.title}: ${reason}\n${output}`);
  }

  tail(count = TAIL_LINES): string {
    return this.lines.slice(-count).join("\n");
  }
}

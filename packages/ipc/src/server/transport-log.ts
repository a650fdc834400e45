import type { EventLoop } from "../protocol/byte-channel.ts";

/** Takes the log lines of a transport. */
export type TransportLog = (level: "error" | "warning" | "notice" | "info" | "debug", text: string) => void;

const WINDOW_MS = 1000;

/** Logs at most `linesPerSecond` lines about misbehaving clients, and then the number of suppressed lines. */
export class ClientErrorLog {
  #passed = 0;
  #suppressed = 0;
  readonly #service: string;
  readonly #log: TransportLog;
  readonly #loop: EventLoop;
  readonly #linesPerSecond: number;

  constructor(service: string, log: TransportLog, loop: EventLoop, linesPerSecond = 10) {
    this.#service = service;
    this.#log = log;
    this.#loop = loop;
    this.#linesPerSecond = linesPerSecond;
  }

  report(text: string): void {
    if (this.#passed >= this.#linesPerSecond) {
      this.#suppressed++;
      return;
    }
    if (this.#passed === 0) this.#loop.setTimer(WINDOW_MS, () => this.#reopen());
    this.#passed++;
    this.#log("warning", `ipc ${this.#service}: ${text}`);
  }

  #reopen(): void {
    const count = this.#suppressed;
    this.#suppressed = 0;
    this.#passed = 0;
    if (count > 0) this.report(`suppressed ${count} messages about clients in the last second`);
  }
}

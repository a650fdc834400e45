import { EventEmitter } from "node:events";
import type { MessagePort } from "node:worker_threads";

/** One end of a channel between threads. The test is at the other. */
export class TestPort<Posted, Received> extends EventEmitter {
  readonly posted: Posted[] = [];
  readonly transferred: unknown[] = [];
  isClosed = false;

  get asPort(): MessagePort {
    return this as unknown as MessagePort;
  }

  postMessage(message: Posted, transferred: unknown[] = []): void {
    if (this.isClosed) return;
    this.posted.push(message);
    this.transferred.push(...transferred);
    this.emit("posted", message);
  }

  deliver(...messages: Received[]): void {
    this.emit("message", messages);
  }

  close(): void {
    if (!this.isClosed) queueMicrotask(() => this.emit("close"));
    this.isClosed = true;
  }
}

export function ofType<Message extends { type: string }, Type extends Message["type"]>(
  messages: readonly Message[],
  type: Type,
) {
  return messages.filter((message): message is Extract<Message, { type: Type }> => message.type === type);
}

import type { ServiceHost } from "@corosync/engine";
import type { ServiceOutline } from "../definition/definition.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import { invalid } from "../protocol/invalid-argument.ts";
import { operationOf, type Request } from "../protocol/requests.ts";
import type { Verdict } from "../protocol/tasks.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import type { Call, Calls, Client } from "./calls.ts";

/** The longest pause between two requests for the verdict of an asynchronous schema. */
const POLL_MS_MAX = 50;
/** The pause before a valid command is offered again to a ring whose send queue is full. */
const SEND_AGAIN_MS = 5;
/**
 * A call whose key is known is not validated, because it must get the first call's reply even if the schema would refuse
 * it by now. Such a call is sent as a repeat from this time, so that it cannot run if its key expires on the way.
 */
const LONG_AGO_MS = Number.MIN_SAFE_INTEGER;

interface Waiting {
  readonly call: Call;
  request: Request;
  readonly id: number;
  /** When the state machine first reported that the schema is asynchronous and still running. */
  sinceMs: number | null;
  state: "validating" | "pending" | "ready";
  /** How often the node has asked for the verdict of an asynchronous schema. */
  polls: number;
  next: Waiting | null;
}

export interface ValidationParts {
  readonly outline: Pick<ServiceOutline, "validated">;
  readonly host: Pick<ServiceHost, "nowMs" | "setTimer">;
  readonly tasks: Pick<TaskQueue, "run" | "commandTimeoutMs">;
  readonly calls: Pick<Calls, "answer">;
  readonly status: Pick<ServiceStatus, "reportMistake">;
}

/**
 * Holds calls while the state machine validates their arguments. A client's calls leave the queue in their order, so a
 * call without a schema waits too if an earlier call of its client is here. Other clients do not wait.
 *
 * No call in this queue has been multicast. If the round ends, the next round defers these calls.
 */
export class ValidationQueue {
  readonly #lists = new Map<Client, { first: Waiting; last: Waiting }>();
  #lastId = 0;
  #hasEnded = false;

  /** @param start runs a valid call. It returns false if the call cannot be sent now. */
  constructor(
    private readonly parts: ValidationParts,
    private readonly start: (call: Call, request: Request) => boolean,
  ) {}

  mustWait(client: Client, request: Request): boolean {
    return this.#needsValidation(request) || this.#lists.has(client);
  }

  add(call: Call, request: Request): void {
    const { tasks } = this.parts;
    const state = this.#needsValidation(request) ? "validating" : "ready";
    const waiting: Waiting = {
      call,
      request,
      id: ++this.#lastId,
      sinceMs: null,
      state,
      polls: 0,
      next: null,
    };
    const list = this.#lists.get(call.client);
    if (list === undefined) this.#lists.set(call.client, { first: waiting, last: waiting });
    else list.last = list.last.next = waiting;
    if (state === "ready") return;
    call.isValidating = true;
    const { key, sequence } = request.options;
    tasks.run({ type: "validate", id: waiting.id, text: request.text, key, sequence }, (verdict) =>
      this.#receive(waiting, verdict),
    );
  }

  end(): void {
    this.#hasEnded = true;
  }

  #needsValidation({ text }: Request): boolean {
    return this.parts.outline.validated.includes(operationOf(text));
  }

  #receive(waiting: Waiting, verdict: Verdict): void {
    const { text, reply, mistakes, isPending, isKeyKnown, argumentDigest } = verdict;
    const { calls, status, host } = this.parts;
    const { call } = waiting;
    call.isValidating = isPending === true;
    if (isPending) waiting.sinceMs ??= host.nowMs();
    for (const mistake of mistakes ?? []) status.reportMistake(mistake);
    if (reply !== undefined) calls.answer(call, reply);
    if (text !== undefined) waiting.request = { ...waiting.request, text };
    const added = isKeyKnown
      ? { firstSentMs: LONG_AGO_MS }
      : argumentDigest !== undefined && { argumentDigest };
    if (added) waiting.request = { ...waiting.request, options: { ...waiting.request.options, ...added } };
    waiting.state = isPending ? "pending" : "ready";
    if (this.#lists.get(call.client)?.first === waiting) this.#advance(call.client);
  }

  /** Starts the client's calls up to the first one that is not ready. */
  #advance(client: Client): void {
    const list = this.#lists.get(client);
    if (this.#hasEnded || list === undefined) return;
    for (let first: Waiting | null = list.first; first !== null; first = first.next) {
      list.first = first;
      if (first.state === "pending") this.#poll(first);
      if (first.state !== "ready") return;
      if (first.call.reply !== null || this.start(first.call, first.request)) continue;
      this.parts.host.setTimer(SEND_AGAIN_MS, () => this.#advance(client));
      return;
    }
    this.#lists.delete(client);
  }

  /** Asks for the verdict of an asynchronous schema, after a pause that grows with the time that the schema has taken. */
  #poll(waiting: Waiting): void {
    const { tasks, host } = this.parts;
    const limitMs = tasks.commandTimeoutMs;
    const waitedMs = host.nowMs() - waiting.sinceMs!;
    const isLast = waitedMs > limitMs;
    const late = `The schema did not finish within ${limitMs} ms (command_timeout).`;
    const ask = () =>
      tasks.run({ type: "verdict", id: waiting.id, isLast }, (verdict) =>
        this.#receive(waiting, isLast && verdict.isPending ? invalid([{ message: late }]) : verdict),
      );
    waiting.state = "validating";
    if (waiting.polls++ === 0) ask();
    else host.setTimer(Math.min(1 + waitedMs / 4, POLL_MS_MAX), () => this.#hasEnded || ask());
  }
}

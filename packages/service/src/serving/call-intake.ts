import type { ServiceHost } from "@corosync/engine";
import type { ServiceOutline } from "../definition/definition.ts";
import type { LocalReplica } from "../journal/local-replica.ts";
import { TOO_LARGE_ARGUMENT } from "../protocol/invalid-argument.ts";
import { type Copy, encodeCommandHeader, MESSAGE } from "../protocol/messages.ts";
import { encodeText, formatRequest, REQUEST, type Request } from "../protocol/requests.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import { drawSeed } from "../protocol/seed.ts";
import type { Effects } from "../protocol/tasks.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import { type Call, type Calls, type Client, NOT_REPEATED } from "./calls.ts";
import type { Commit } from "./commit.ts";
import type { Confirmations } from "./confirmations.ts";
import { type ValidationParts, ValidationQueue } from "./validation-queue.ts";

/** With more uncommitted entries than this, a node sends no commands. An announcement lists the checksums of all. */
const UNCOMMITTED_MAX = 65_536;

export interface IntakeRules {
  /** True if a client repeats a command that has an idempotency key when the command's outcome is unknown. */
  readonly repeatsCommands: boolean;
  /** True if the answer to a query waits for a confirmation, unless the caller has asked for a local answer. */
  readonly confirmsQueries: boolean;
}

export type IntakeParts = ValidationParts & {
  readonly outline: Pick<ServiceOutline, "keyLifetimeMs">;
  readonly rules: IntakeRules;
  readonly host: Pick<ServiceHost, "multicast" | "random">;
  readonly replica: Pick<LocalReplica, "nowMs">;
  readonly calls: Calls;
  readonly status: Pick<ServiceStatus, "calls">;
};

interface ServingState {
  readonly copy: Pick<Copy, "applied">;
  readonly commit: Pick<Commit, "after">;
  readonly confirmations: Pick<Confirmations, "confirm">;
}

interface IntakeListener {
  /** Returns true while some member's backlog is full, so that no commands may be sent. */
  isCongested(): boolean;
  /** Returns the number of entries that have been delivered, but are not committed. */
  uncommitted(): number;
  /** Called when a query that has seen the entry at `position` may be answered. */
  answer(position: number, effects: Effects, call: Call): void;
}

/** Starts the calls of this node's clients in a serving round: validates them, multicasts commands and runs queries. */
export class CallIntake {
  readonly #validations: ValidationQueue;

  constructor(
    private readonly round: Pick<RoundContext, "tag">,
    private readonly parts: IntakeParts,
    private readonly serving: ServingState,
    private readonly listener: IntakeListener,
  ) {
    this.#validations = new ValidationQueue(parts, (call, request) =>
      this.#startCall(call.client, call.id, request, () => call),
    );
  }

  end(): void {
    this.#validations.end();
  }

  /**
   * Takes a client's command or query. Returns false if the request must stay in its connection for now.
   *
   * @param id `REQUEST.command` or `REQUEST.query`
   * @param bytes the size of the request
   */
  accept(client: Client, id: number, request: Request, bytes: number): boolean {
    const { calls, rules, status } = this.parts;
    const isRepeatable = id === REQUEST.command && rules.repeatsCommands && request.options.key !== undefined;
    const register = () => calls.add(client, id, bytes, isRepeatable, status.calls.counterOf(request.text));
    if (calls.repeatsSuspect(request)) calls.answer(register(), NOT_REPEATED);
    else if (this.#validations.mustWait(client, request)) this.#validations.add(register(), request);
    else return this.#startCall(client, id, request, register);
    return true;
  }

  /** Returns false, and does not call `register`, if a command cannot be multicast now. */
  #startCall(client: Client, id: number, request: Request, register: () => Call): boolean {
    const { tag } = this.round;
    const { calls, replica, host } = this.parts;
    if (id === REQUEST.query) {
      this.#startQuery(register(), request);
      return true;
    }
    if (this.listener.isCongested() || this.listener.uncommitted() > UNCOMMITTED_MAX) return false;
    const payload = encodeText(0, formatRequest(this.#withLifetime(request)));
    if (payload === null) {
      calls.answer(register(), TOO_LARGE_ARGUMENT);
      return true;
    }
    const header = encodeCommandHeader(tag, {
      number: calls.nextCommandNumber,
      nowMs: replica.nowMs,
      connection: client.connection.id,
      seed: drawSeed(host),
    });
    const isSent = host.multicast(MESSAGE.command, header, payload);
    if (isSent) calls.addCommand(register(), request);
    return isSent;
  }

  /** The lifetime travels with the command, so that all nodes use the same one during an upgrade that changes it. */
  #withLifetime(request: Request): Request {
    const { keyLifetimeMs } = this.parts.outline;
    if (keyLifetimeMs === undefined || request.options.key === undefined) return request;
    return { ...request, options: { ...request.options, keyLifetimeMs } };
  }

  /**
   * Runs a query after all commands that this node has received, and after the same client's earlier commands. The
   * answer waits until those commands are committed, and for a confirmation if the rules require one.
   */
  #startQuery(call: Call, { options, text }: Request): void {
    const { tasks, rules } = this.parts;
    let effects: Effects;
    let position: number;
    let missing = rules.confirmsQueries && !options.local ? 2 : 1;
    const arrived = () => --missing === 0 && this.listener.answer(position, effects, call);
    const run = () => {
      tasks.run({ type: "query", text }, (result) => {
        effects = result;
        position = this.serving.copy.applied;
        this.serving.commit.after(position, arrived);
      });
    };
    if (missing === 2) this.serving.confirmations.confirm(arrived);
    if (call.client.awaited === null) run();
    else call.client.awaited.queries.push(run);
  }
}

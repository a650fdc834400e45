import { ByteSpan } from "@corosync/codec";
import type { ServiceHost } from "@corosync/engine";
import { answer } from "@corosync/engine/internal";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import { RESPONSE_ID, RING_FN } from "../protocol/message-ids.ts";
import { reloadConfigMessage } from "../protocol/ring-messages.ts";
import type { CryptoChange } from "./crypto-change.ts";
import type { CfgEnvironment, ReloadOutcome } from "./environment.ts";

/** A client that waits for its response, or a function that is called with the outcome. */
type Waiter = ServerConnection | ((outcome: ReloadOutcome) => void);

/**
 * Runs the reloads that the ring delivers, one at a time. Requests that arrive while a reload waits for name resolution
 * are combined into one further reload, which reads the file after the last of them.
 */
export class ConfigurationReload {
  /** Clients that wait for the reload under way, and for the next one. */
  #waiting: Waiter[] = [];
  #waitingNext: Waiter[] = [];
  #running = false;
  /** Whether another reload is due after the current one. */
  #again = false;
  /** The clients whose reload message has not been delivered yet, by connection id. */
  readonly #asked = new Map<number, ServerConnection>();
  /** The clients whose reload has succeeded here, and who wait to learn whether its new key takes effect. */
  readonly #reloaded = new Set<ServerConnection>();

  constructor(
    readonly host: ServiceHost,
    readonly environment: CfgEnvironment,
    readonly crypto: CryptoChange,
  ) {}

  /** Whether a client waits for its reload. */
  isAwaitedBy(connection: ServerConnection): boolean {
    return (
      this.#asked.has(connection.id) ||
      this.#reloaded.has(connection) ||
      this.#waiting.includes(connection) ||
      this.#waitingNext.includes(connection)
    );
  }

  /** Multicasts a client's reload request. The client gets its response when this node has reloaded. */
  request(connection: ServerConnection): RequestOutcome {
    const source = { nodeId: this.host.nodeId, connection: BigInt(connection.id) };
    const message = new ByteSpan(reloadConfigMessage.encode({ source }));
    if (!this.host.multicast(RING_FN.reloadConfig, message)) return "later";
    this.#asked.set(connection.id, connection);
    return "done";
  }

  /** @param connection the id of the local client that asked, or 0 if the request came from another node */
  delivered(nodeId: number, connection: number): void {
    this.host.log("notice", `Config reload requested by node ${nodeId}`);
    const client = this.#asked.get(connection);
    if (client !== undefined) this.#asked.delete(connection);
    this.start(client === undefined ? [] : [client]);
  }

  /** Reloads this node, now or after the reload that is under way. */
  start(answers: Waiter[]): void {
    if (this.#running) {
      this.#waitingNext.push(...answers);
      this.#again = true;
      return;
    }
    this.#run(answers);
  }

  /** Forgets a client that has disconnected. Its reload still takes place. */
  disconnected(connection: ServerConnection): void {
    this.#asked.delete(connection.id);
    this.#reloaded.delete(connection);
  }

  /** Answers the clients of successful reloads, unless the outcome of a key change is still open. */
  answerIfDecided(): void {
    if (this.crypto.isUndecided) return;
    const clients = [...this.#reloaded];
    this.#reloaded.clear();
    for (const client of clients) answer(client, RESPONSE_ID.reloadConfig, null);
  }

  #run(answers: Waiter[]): void {
    this.#running = true;
    this.#waiting = answers;
    this.environment.reload((outcome) => this.#done(outcome));
  }

  #done(outcome: ReloadOutcome): void {
    const answers = this.#waiting;
    this.#waiting = [];
    this.#running = false;
    this.crypto.reloaded(outcome.pendingSuite);
    for (const waiter of answers) {
      if (typeof waiter === "function") waiter(outcome);
      else if (outcome.error === null) this.#reloaded.add(waiter);
      else answer(waiter, RESPONSE_ID.reloadConfig, outcome.error);
    }
    this.answerIfDecided();
    if (!this.#again || this.#running) return;
    this.#again = false;
    const nextAnswers = this.#waitingNext;
    this.#waitingNext = [];
    this.#run(nextAnswers);
  }
}

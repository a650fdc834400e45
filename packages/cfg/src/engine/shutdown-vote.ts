import type { CsErrorName, ServiceHost } from "@corosync/engine";
import { answer, writeResponseHeader } from "@corosync/engine/internal";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import { EVENT_ID, RESPONSE_ID, SHUTDOWN_FLAGS } from "../protocol/message-ids.ts";
import { testShutdownEvent } from "../protocol/requests.ts";

/** Time for programs to answer, unless `cfg.shutdown_timeout` says otherwise. */
const DEFAULT_TIMEOUT_MS = 5_000;

/** Multicasts this node's shutdown message. Returns false if the send queue has no room. */
export type SendShutdown = () => boolean;

/** A shutdown request on which clients are voting. */
interface Session {
  readonly requester: ServerConnection;
  readonly flags: number;
  /** How many trackers were asked and have not left. */
  expected: number;
  /** The latest answer of each client, true for yes. */
  readonly answers: Map<ServerConnection, boolean>;
  readonly cancelTimer: () => void;
}

/**
 * Decides whether this node may stop by asking the programs that track shutdowns (spec services-quorum-cmap-cfg 6.4).
 * The requester gets its response when the last of them has answered, or after a timeout.
 */
export class ShutdownVote {
  /** The clients that track shutdowns, in the order in which they subscribed. */
  readonly #trackers = new Set<ServerConnection>();
  #session: Session | null = null;

  constructor(
    readonly host: ServiceHost,
    readonly send: SendShutdown,
  ) {}

  /** The clients that track shutdowns. */
  get trackers(): readonly ServerConnection[] {
    return [...this.#trackers];
  }

  /** Whether a client waits for the outcome. */
  isAwaitedBy(connection: ServerConnection): boolean {
    return this.#session?.requester === connection;
  }

  /** Handles a client's shutdown request. */
  try(requester: ServerConnection, flags: number): RequestOutcome {
    if (flags !== SHUTDOWN_FLAGS.immediate && this.#session !== null)
      return answer(requester, RESPONSE_ID.tryShutdown, "CS_ERR_EXIST");
    const others = [...this.#trackers].filter((tracker) => tracker !== requester);
    if (flags === SHUTDOWN_FLAGS.immediate || others.length === 0) {
      if (!this.send()) return "later";
      return answer(requester, RESPONSE_ID.tryShutdown, null);
    }
    const timeoutMs = this.host.map.number("cfg.shutdown_timeout", "u32") ?? DEFAULT_TIMEOUT_MS;
    const cancelTimer = this.host.setTimer(timeoutMs, () => this.#timeout());
    this.#session = { requester, flags, expected: others.length, answers: new Map(), cancelTimer };
    for (const tracker of others) sendTest(tracker, flags);
    return "done";
  }

  /** Records a client's vote. As in C, a client may vote without having been asked. */
  reply(connection: ServerConnection, yes: boolean): RequestOutcome {
    const session = this.#session;
    if (session === null) return answer(connection, RESPONSE_ID.replyToShutdown, "CS_ERR_ACCESS");
    // A client that changes its mind is counted once; C counts it twice.
    session.answers.set(connection, yes);
    this.#check(session);
    return answer(connection, RESPONSE_ID.replyToShutdown, null);
  }

  /** Subscribes a client to shutdown requests. If a vote is under way, the client is asked at once. */
  track(connection: ServerConnection): RequestOutcome {
    const known = this.#trackers.has(connection);
    this.#trackers.add(connection);
    answer(connection, RESPONSE_ID.trackStart, null);
    const session = this.#session;
    if (known || session === null) return "done";
    session.expected++;
    sendTest(connection, session.flags);
    return "done";
  }

  /** Unsubscribes a client. A vote that it has already cast no longer counts. */
  untrack(connection: ServerConnection): RequestOutcome {
    this.#leave(connection);
    return answer(connection, RESPONSE_ID.trackStop, null);
  }

  /** Forgets a client that has disconnected, and cancels its shutdown request. */
  disconnected(connection: ServerConnection): void {
    const session = this.#session;
    if (session?.requester === connection) {
      session.cancelTimer();
      this.#session = null;
    }
    this.#leave(connection);
  }

  /** Cancels the vote when the service is unloaded. */
  stop(): void {
    this.#session?.cancelTimer();
    this.#session = null;
  }

  #leave(connection: ServerConnection): void {
    const tracked = this.#trackers.delete(connection);
    const session = this.#session;
    if (!tracked || session === null || session.requester === connection) return;
    session.answers.delete(connection);
    session.expected--;
    this.#check(session);
  }

  #timeout(): void {
    if (this.#session !== null) this.#decide(this.#session);
  }

  #check(session: Session): void {
    if (session.answers.size >= session.expected) this.#decide(session);
  }

  /** A client that has not answered by now is against the shutdown. */
  #decide({ requester, flags, expected, answers, cancelTimer }: Session): void {
    cancelTimer();
    this.#session = null;
    const yes = [...answers.values()].filter(Boolean).length;
    const agreed = yes >= expected || flags === SHUTDOWN_FLAGS.regardless;
    const error: CsErrorName | null = agreed ? null : "CS_ERR_BUSY";
    answer(requester, RESPONSE_ID.tryShutdown, error);
    if (agreed && !this.send()) this.host.afterToken(() => this.send());
  }
}

function sendTest(tracker: ServerConnection, flags: number): void {
  const event = tracker.event(testShutdownEvent.size);
  testShutdownEvent.encodeInto({ flags }, event.subarray());
  writeResponseHeader(event, EVENT_ID.testShutdown, null);
}

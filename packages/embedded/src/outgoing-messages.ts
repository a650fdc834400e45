/**
 * Tracks whether the other nodes have the messages that the program has multicast to its groups.
 *
 * A `multicast` resolves long before that, and an embedded node ends with its program. So `close` and the program's exit
 * wait for those messages, and report their loss. The node's own messages, such as those of its store, are not
 * tracked: a program that has sent nothing must be able to stop a node whose ring has stalled.
 */
import type { ByteSpan } from "@corosync/codec";
import { tryDecode } from "@corosync/codec/internal";
import { protocol } from "@corosync/cpg/internal";
import { requestHeader } from "@corosync/engine";
import type { Listen } from "@corosync/executive";
import type { ConnectionHandler, ServerConnection } from "@corosync/ipc";
import { type Totem, waitForTokens } from "@corosync/totem/internal";

const { REQUEST_ID, joinRequest } = protocol;

/** How often the ring is asked whether the messages are safe. A check at every token would keep it from resting. */
const CHECK_INTERVAL_MS = 100;
/** The groups through which `health` sends its probes, whose loss does not concern the program. */
const PROBE_GROUP = /^health:\d+$/;

/** The messages that a node has accepted from its program, until every member of the ring has them. */
export class OutgoingMessages {
  readonly #totem: () => Totem;
  readonly #probes = new WeakSet<ServerConnection>();
  /** The connections in which a message is waiting for room on the ring. */
  readonly #deferred = new Set<ServerConnection>();
  /** Whether a message was queued since the ring last reported all of this node's messages as safe. */
  #isUnsafe = false;
  #isChecking = false;

  /** @param totem returns the node's ring, which exists by the time that a client sends a request */
  constructor(totem: () => Totem) {
    this.#totem = totem;
  }

  /** Returns a `listen` that tracks the messages of its clients. */
  tracking(listen: Listen): Listen {
    return (service, handler) => listen(service, service === "cpg" ? this.#observed(handler) : handler);
  }

  /** Whether every member has all messages so far. */
  areSafe(): boolean {
    this.#isUnsafe &&= !this.#totem().multicastsSafe;
    return !this.#isUnsafe && this.#deferred.size === 0;
  }

  /** Resolves with true when every member has all messages, or with false after the timeout or when `ended` resolves. */
  whenSafe(timeoutMs: number, ended: Promise<unknown>): Promise<boolean> {
    return waitForTokens(this.#totem(), () => this.areSafe(), timeoutMs, ended);
  }

  #observed(handler: ConnectionHandler): ConnectionHandler {
    return {
      accept: (credentials) => handler.accept(credentials),
      connectionOpened: (connection) => handler.connectionOpened(connection),
      connectionClosed: (connection) => {
        this.#deferred.delete(connection);
        handler.connectionClosed(connection);
      },
      request: (connection, request) => {
        const outcome = handler.request(connection, request);
        const id = request.i32(requestHeader.at.id);
        if (id === REQUEST_ID.join && isProbe(request)) this.#probes.add(connection);
        const isMessage = id === REQUEST_ID.mcast || id === REQUEST_ID.partialMcast;
        if (!isMessage || this.#probes.has(connection)) return outcome;
        if (outcome === "later") this.#deferred.add(connection);
        else this.#queued(connection);
        return outcome;
      },
    };
  }

  #queued(connection: ServerConnection): void {
    this.#deferred.delete(connection);
    this.#isUnsafe = true;
    if (!this.#isChecking) this.#checkLater();
  }

  /** A check that fails is repeated only after a token, so the checks end with the ring. */
  #checkLater(): void {
    this.#isChecking = true;
    setTimeout(() => {
      this.#isChecking = !this.areSafe();
      if (!this.#isChecking) return;
      this.#totem().groups.afterToken(() => {
        this.#checkLater();
        return true;
      });
    }, CHECK_INTERVAL_MS).unref();
  }
}

function isProbe(join: ByteSpan): boolean {
  return PROBE_GROUP.test(new TextDecoder().decode(tryDecode(joinRequest, join)?.name));
}

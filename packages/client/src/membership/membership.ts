import type { CpgGroup } from "@corosync/cpg";
import { abortable, type Events, type Subscription, type SubscriptionEvent } from "@corosync/engine";
import { EventStream } from "@corosync/engine/internal";
import type { Quorum } from "@corosync/quorum";
import type { QuorumEvent } from "@corosync/quorum/internal";
import { checkOptions, expecting, SIGNAL } from "@corosync/support";
import type { Votequorum } from "@corosync/votequorum";
import type { VotequorumEvent } from "@corosync/votequorum/internal";
import { isAbsent } from "../reconnecting-session.ts";
import {
  type MembershipEvent,
  positionGroupEvents,
  positionQuorumEvents,
  positionVoteEvents,
  STEP,
} from "./event-order.ts";
import { type MergeInput, mergeInOrder } from "./ordered-merge.ts";

/** Options of `membership`. */
export interface MembershipOptions {
  /**
   * The process groups whose events are merged into the stream. Do not iterate over these groups yourself, either
   * before or after the call.
   */
  readonly groups?: readonly CpgGroup[];
  /** Cancels the call if tracking has not started yet. */
  readonly signal?: AbortSignal;
}

const GROUPS = expecting(
  "a list of groups from cpg.join",
  (value) => Array.isArray(value) && value.every((group) => typeof group?.events === "function"),
);

/** The clients whose events a `Membership` merges. */
export interface MembershipServices {
  readonly quorum: Quorum;
  readonly votequorum: Votequorum;
}

/**
 * A stream that merges the events of quorum, votequorum and process groups. The order of the events is the same in
 * every client, and is described in `docs/programmers/membership-order.md`. `Cluster.membership` returns this stream.
 */
export class Membership implements Events<MembershipEvent>, AsyncDisposable {
  /** Resolves when the stream ends. The value is null after `close`, and otherwise the error that ended the stream. */
  readonly closed: Promise<Error | null>;
  readonly #stream = new EventStream<MembershipEvent>();
  readonly #subscriptions: readonly AsyncDisposable[];
  /** Aborted to stop reading events from the groups. */
  readonly #abort: AbortController;
  readonly #whenClosed = Promise.withResolvers<Error | null>();
  #isClosed = false;
  /** Set while too many events are queued. The connections are not read meanwhile, so they pause in turn. */
  #paused: PromiseWithResolvers<void> | null = null;

  private constructor(
    inputs: readonly MergeInput[],
    subscriptions: readonly AsyncDisposable[],
    abort: AbortController,
  ) {
    this.#abort = abort;
    this.#subscriptions = subscriptions;
    this.closed = this.#whenClosed.promise;
    this.#stream.flow = {
      pause: () => {
        this.#paused = Promise.withResolvers<void>();
      },
      resume: () => {
        this.#paused?.resolve();
        this.#paused = null;
      },
    };
    void this.#pump(inputs);
  }

  /**
   * Subscribes to the services' events and returns the merged stream. Programs call `Cluster.membership` instead.
   *
   * @throws CsError if tracking cannot start, or the signal's reason if `options.signal` aborts
   */
  static async open(services: MembershipServices, options: MembershipOptions): Promise<Membership> {
    checkOptions(options, { groups: GROUPS, signal: SIGNAL });
    const { groups = [], signal } = options;
    const tracking = signal === undefined ? {} : { signal };
    const hasProvider = await services.quorum.hasProvider(signal);
    const quorum = await services.quorum.track(tracking);
    let votes: Subscription<SubscriptionEvent<VotequorumEvent>> | null = null;
    try {
      votes = hasProvider ? await voteEvents(services.votequorum, tracking) : null;
    } catch (error) {
      await abortable(quorum.close(), signal);
      throw error;
    }
    const abort = new AbortController();
    const groupInputs = groups.map((group) => groupInput(group, abort.signal));
    // A provider other than votequorum may decide before the members are announced, late, or not at all.
    const inputs = [...groupInputs, quorumInput(quorum, votes !== null)];
    if (votes !== null) inputs.push(voteInput(votes));
    return new Membership(inputs, votes === null ? [quorum] : [quorum, votes], abort);
  }

  /** Adds a listener for one type of event, and returns a function that removes it. */
  on: Events<MembershipEvent>["on"] = (type, listener, options) => this.#stream.on(type, listener, options);

  /** Iterates over the events in order. */
  events: Events<MembershipEvent>["events"] = (options) => this.#stream.events(options);

  /** Iterates over the events in order. Each step yields an array of the events that have arrived. */
  batches: Events<MembershipEvent>["batches"] = (options) => this.#stream.batches(options);

  /** The same as `events()`. */
  [Symbol.asyncIterator](): AsyncGenerator<MembershipEvent, void, undefined> {
    return this.#stream.events();
  }

  /**
   * Ends the stream and its subscriptions. This process stays a member of the groups, but their events are no longer
   * read.
   */
  async close(): Promise<void> {
    await this.#end(null);
  }

  /** The same as `close()`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #pump(inputs: readonly MergeInput[]): Promise<void> {
    try {
      for await (const event of mergeInOrder(inputs)) {
        if (this.#isClosed) return;
        this.#stream.push(event);
        if (this.#paused !== null) await this.#paused.promise;
      }
      await this.#end(null);
    } catch (error) {
      await this.#end(error instanceof Error ? error : new Error(String(error)));
    }
  }

  async #end(error: Error | null): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#paused?.resolve();
    this.#stream.end(error);
    this.#abort.abort();
    for (const subscription of this.#subscriptions) await subscription[Symbol.asyncDispose]();
    this.#whenClosed.resolve(error);
  }
}

function groupInput(group: CpgGroup, signal: AbortSignal): MergeInput {
  return { events: positionGroupEvents(group, group.events({ signal })), steps: [STEP.configuration] };
}

function quorumInput(events: AsyncIterable<SubscriptionEvent<QuorumEvent>>, decides: boolean): MergeInput {
  const steps = decides ? [STEP.members, STEP.decision] : [STEP.members];
  return { events: positionQuorumEvents(events, decides), steps };
}

function voteInput(events: AsyncIterable<SubscriptionEvent<VotequorumEvent>>): MergeInput {
  return { events: positionVoteEvents(events), steps: [STEP.voters, STEP.votes] };
}

/** Tracks votequorum. Returns null if the quorum provider is not votequorum. */
async function voteEvents(
  votequorum: Votequorum,
  tracking: { readonly signal?: AbortSignal },
): Promise<Subscription<SubscriptionEvent<VotequorumEvent>> | null> {
  try {
    return await votequorum.track(tracking);
  } catch (error) {
    if (!isAbsent(error)) throw error;
    return null;
  }
}

import { ByteSpan } from "@corosync/codec";
import type { ServiceHost } from "@corosync/engine";
import { CRYPTO_PHASE, RING_FN } from "../protocol/message-ids.ts";
import { cryptoStep } from "../protocol/ring-messages.ts";
import type { CfgEnvironment } from "./environment.ts";

/** If a change is unfinished after this time in one ring, a warning names the nodes that it waits for. */
const WARNING_DELAY_MS = 10_000;

/** A change of key, cipher or hash that is under way. */
interface Change {
  /** The fingerprint of the new key, cipher and hash. */
  readonly suite: number;
  /** Whether this node already encrypts with the new key. */
  activated: boolean;
  /** The nodes that can decrypt with the new key. */
  readonly ready: Set<number>;
  /** The nodes that encrypt with the new key. */
  readonly done: Set<number>;
  /** The nodes that must be in `done` before the old key is dropped. It is filled once this node has activated. */
  readonly activators: Set<number>;
  /** The members when the change began or the services last synchronized. */
  members: readonly number[];
  /** The C node that made this one use the new key before all members had loaded it. */
  forcedBy: number | null;
  /** Whether to warn when this node's next announcement is delivered. */
  isOverdue: boolean;
  /** Whether members have been named for not loading the key since the last reload. */
  isBlocked: boolean;
  cancelTimer: () => void;
}

/**
 * Changes the key of a running ring in two phases. After its reload a node accepts packets under both keys and
 * announces this (phase 1). When all members have done so, it encrypts with the new key and announces that (phase 2).
 * When all have reached phase 2, it drops the old key. No node therefore gets a packet that it cannot decrypt, however
 * far apart in time the nodes deliver the messages.
 *
 * C nodes switch keys as soon as their own phase 1 message is delivered, which is too early for a member that has yet
 * to deliver the reload. Our nodes wait for all members, but only until the first C node drops the old key. If a
 * member lacks the new key by then, nothing can keep it in one ring with that C node, and the log says so.
 */
export class CryptoChange {
  #change: Change | null = null;
  #members: readonly number[] = [];
  #cancelRepeat: (() => void) | null = null;

  constructor(
    readonly host: ServiceHost,
    readonly environment: CfgEnvironment,
    /** Called when `isUndecided` may have become false. */
    readonly decided: () => void,
  ) {}

  /** Whether a new key is neither in use nor known to be held up by a member. */
  get isUndecided(): boolean {
    return this.#change !== null && !this.#change.activated && !this.#change.isBlocked;
  }

  /** Called after a reload. @param suite the fingerprint of the suite to activate, or null if there is none */
  reloaded(suite: number | null): void {
    if (suite === null) this.#forget();
    else if (this.#change?.suite !== suite) this.#begin(suite);
    else if (this.#change.isBlocked) {
      // The members that lacked the key may have it now.
      this.#change.isBlocked = false;
      this.#startTimer(this.#change);
    }
    if (this.#change !== null) this.#send();
  }

  /** Records that a node has reached a phase. @param suite null from a C node, which does not name the change */
  delivered(nodeId: number, phase: number, suite: number | null): void {
    const change = this.#change;
    if (change === null || (suite !== null && suite !== change.suite)) return;
    // A C node drops the old key now, even if other nodes lack the new one. From here on it cannot read packets that
    // are encrypted with the old key.
    if (suite === null && phase === CRYPTO_PHASE.cleanup && !change.activated) {
      change.forcedBy = nodeId;
      this.#activate(change);
    }
    change.ready.add(nodeId);
    if (change.activated) change.activators.add(nodeId);
    if (phase === CRYPTO_PHASE.cleanup) change.done.add(nodeId);
    this.#advance(change);
    if (nodeId === this.host.nodeId && change.isOverdue && !this.host.synchronizing) this.#warn(change);
  }

  membersChanged(members: readonly number[]): void {
    this.#members = members;
  }

  /** Announces this node's phase again, because new members do not know it yet. */
  synchronized(): void {
    const change = this.#change;
    if (change === null) return;
    this.#startTimer(change);
    this.#send();
    this.#advance(change);
    this.#warnOfDepartures(change);
  }

  /** Abandons the change when the service is unloaded. */
  stop(): void {
    this.#forget();
  }

  #begin(suite: number): void {
    this.#forget();
    this.#change = {
      suite,
      activated: false,
      ready: new Set(),
      done: new Set(),
      activators: new Set(),
      members: this.#members,
      forcedBy: null,
      isOverdue: false,
      isBlocked: false,
      cancelTimer: () => undefined,
    };
    this.#startTimer(this.#change);
  }

  /** In a ring that has stopped, no announcement arrives. So a node is blamed only when one of our own gets through. */
  #startTimer(change: Change): void {
    change.cancelTimer();
    change.isOverdue = false;
    change.cancelTimer = this.host.setTimer(WARNING_DELAY_MS, () => {
      change.isOverdue = true;
      this.#send();
    });
  }

  #forget(): void {
    this.#change?.cancelTimer();
    this.#cancelRepeat?.();
    this.#change = null;
    this.#cancelRepeat = null;
  }

  #advance(change: Change): void {
    if (!change.activated && this.#members.every((member) => change.ready.has(member)))
      this.#activate(change);
    if (!change.activated && change.isBlocked) this.environment.cryptoBlocked(this.#waitedFor(change));
    if (!change.activated || this.#waitedFor(change).length > 0) return;
    this.#forget();
    this.environment.cleanUpCrypto();
  }

  #activate(change: Change): void {
    change.activated = true;
    for (const member of this.#members) change.activators.add(member);
    this.environment.activateCrypto();
    this.#send();
    this.decided();
  }

  #waitedFor({ activated, ready, done, activators }: Change): readonly number[] {
    if (!activated) return this.#members.filter((member) => !ready.has(member));
    return this.#members.filter((member) => activators.has(member) && !done.has(member));
  }

  #send(): void {
    const send = (): boolean => {
      const change = this.#change;
      if (change === null) return true;
      const phase = change.activated ? CRYPTO_PHASE.cleanup : CRYPTO_PHASE.activate;
      const message = cryptoStep(phase, change.suite);
      return this.host.multicast(RING_FN.cryptoReconfig, new ByteSpan(message));
    };
    this.#cancelRepeat?.();
    this.#cancelRepeat = send() ? null : this.host.afterToken(send);
  }

  #warnOfDepartures(change: Change): void {
    const left = change.members.filter((member) => !this.#members.includes(member));
    change.members = this.#members;
    const nodes = (change.activated ? left.filter((member) => !change.ready.has(member)) : left).join(", ");
    if (nodes === "") return;
    const why =
      change.forcedBy === null
        ? ""
        : `Node ${change.forcedBy} runs C Corosync, which switches keys without waiting for the other nodes. `;
    const text = change.activated
      ? `The new key is in use, but node ${nodes} left the ring without having loaded that key. ${why}Install the new key on node ${nodes} and reload there.`
      : `During the change of key, node ${nodes} left the ring. If that node runs C Corosync, it has switched to the new key without waiting, and will rejoin when all members have loaded that key.`;
    this.host.log("warning", text);
  }

  #warn(change: Change): void {
    change.isOverdue = false;
    const waitedFor = this.#waitedFor(change).filter((member) => member !== this.host.nodeId);
    const nodes = waitedFor.join(", ");
    if (nodes === "") return;
    const text = change.activated
      ? `The old encryption key is still accepted, because node ${nodes} may still be using it`
      : `The new encryption key is not in use yet, because it has not been loaded by node ${nodes}`;
    this.host.log("warning", text);
    if (change.activated) return;
    change.isBlocked = true;
    this.environment.cryptoBlocked(waitedFor);
    this.decided();
  }
}

import { ByteSpan } from "@corosync/codec";
import type { ServiceHost } from "@corosync/service";
import { CRYPTO_PHASE, RING_FN } from "../protocol/message-ids.ts";
import { cryptoStep } from "../protocol/ring-messages.ts";
import type { CfgEnvironment } from "./environment.ts";

/** If a change is unfinished after this time, a warning names the nodes that it waits for. */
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
  readonly cancelTimer: () => void;
}

/**
 * Changes the key of a running ring in two phases. After its reload a node accepts packets under both keys and
 * announces this (phase 1). When all members have done so, it encrypts with the new key and announces that (phase 2).
 * When all have reached phase 2, it drops the old key. No node therefore gets a packet that it cannot decrypt, however
 * far apart in time the nodes deliver the messages.
 *
 * C nodes switch keys as soon as their own phase 1 message is delivered, which is too early for a member that has yet
 * to deliver the reload. Our nodes wait for all members, but only until the first C node drops the old key.
 */
export class CryptoChange {
  #change: Change | null = null;
  #members: readonly number[] = [];
  #cancelRepeat: (() => void) | null = null;

  constructor(
    readonly host: ServiceHost,
    readonly environment: CfgEnvironment,
  ) {}

  /** Called after a reload. @param suite the fingerprint of the suite to activate, or null if there is none */
  reloaded(suite: number | null): void {
    if (suite === null) this.#forget();
    else if (this.#change?.suite !== suite) this.#begin(suite);
    if (this.#change !== null) this.#send();
  }

  /** Records that a node has reached a phase. @param suite null from a C node, which does not name the change */
  delivered(nodeId: number, phase: number, suite: number | null): void {
    const change = this.#change;
    if (change === null || (suite !== null && suite !== change.suite)) return;
    // A C node drops the old key now, even if other nodes lack the new one. From here on it cannot read packets that
    // are encrypted with the old key.
    if (suite === null && phase === CRYPTO_PHASE.cleanup && !change.activated) this.#activate(change);
    change.ready.add(nodeId);
    if (change.activated) change.activators.add(nodeId);
    if (phase === CRYPTO_PHASE.cleanup) change.done.add(nodeId);
    this.#advance(change);
  }

  membersChanged(members: readonly number[]): void {
    this.#members = members;
  }

  /** Announces this node's phase again, because new members do not know it yet. */
  synchronized(): void {
    if (this.#change === null) return;
    this.#send();
    this.#advance(this.#change);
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
      cancelTimer: this.host.setTimer(WARNING_DELAY_MS, () => this.#warn()),
    };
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
    if (!change.activated || this.#waitedFor(change).length > 0) return;
    this.#forget();
    this.environment.cleanUpCrypto();
  }

  #activate(change: Change): void {
    change.activated = true;
    for (const member of this.#members) change.activators.add(member);
    this.environment.activateCrypto();
    this.#send();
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

  #warn(): void {
    const change = this.#change;
    if (change === null) return;
    const nodes = this.#waitedFor(change).join(", ");
    const text = change.activated
      ? `The old key is kept: it may still be used by node ${nodes}`
      : `The new key is not used yet: it has not been loaded by node ${nodes}`;
    this.host.log("warning", text);
  }
}

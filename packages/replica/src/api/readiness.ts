import type { Cluster, CsError, Unready } from "@corosync/client";

/** What the check needs of a replicated state. */
interface Member {
  readonly readOnlyReason: { readonly message: string } | null;
  readonly ended: Promise<CsError>;
  sync(options: { readonly signal: AbortSignal; readonly waitMs: number }): Promise<void>;
}

/** The last member of each name that has stopped by itself and has not been closed. */
const failed = new WeakMap<Cluster, Map<string, StateReadiness>>();

/**
 * Makes `cluster.health()` depend on a replicated state, from the call of `replicate` on. A member that has failed
 * keeps the program from being ready until it is closed, or until the state is opened again. If its storage has failed,
 * the program is not live either, because a restart helps once the disk is usable.
 */
export class StateReadiness {
  readonly #name: string;
  readonly #failed: Map<string, StateReadiness>;
  readonly #removeCheck: () => void;
  #member: Member | null = null;
  #error: CsError | null = null;
  #isJoined = false;
  #isRemoved = false;

  constructor(cluster: Cluster, name: string) {
    this.#name = name;
    this.#failed = failed.get(cluster) ?? new Map();
    failed.set(cluster, this.#failed);
    this.#removeCheck = cluster.addReadinessCheck((signal) => this.#reason(signal));
  }

  joining(member: Member): void {
    this.#member = member;
  }

  joined(): void {
    this.#isJoined = true;
    this.#failed.get(this.#name)?.remove();
    void this.#member!.ended.then((error) => {
      if (this.#isRemoved) return;
      this.#error = error;
      this.#failed.get(this.#name)?.remove();
      this.#failed.set(this.#name, this);
    });
  }

  remove(): void {
    this.#isRemoved = true;
    this.#removeCheck();
    if (this.#failed.get(this.#name) === this) this.#failed.delete(this.#name);
  }

  async #reason(signal: AbortSignal): Promise<Unready | null> {
    const member = this.#member;
    const subject = `the replicated state "${this.#name}"`;
    if (member === null || !this.#isJoined)
      return `${subject} is still joining${member?.readOnlyReason ? `: ${member.readOnlyReason.message}` : ""}`;
    if (this.#error?.code === "CS_ERR_FAILED_OPERATION")
      return { live: false, reason: `${subject} has stopped: ${this.#error.message}` };
    let reason = member.readOnlyReason?.message ?? null;
    // `readOnlyReason` takes up to 2 s to notice a silent majority, so a read barrier asks it now.
    if (reason === null)
      reason = await member.sync({ signal, waitMs: Number.POSITIVE_INFINITY }).then(
        () => member.readOnlyReason?.message ?? null,
        () => member.readOnlyReason?.message ?? "a majority did not answer in time",
      );
    return reason === null || this.#isRemoved ? null : `${subject} is read-only: ${reason}`;
  }
}

import type { Round } from "./round.ts";
import { describeNodes } from "./voters.ts";

/** The pause between two walks over the state. */
const WALK_PAUSE_MS = 1000;
/** The pause between the steps of a walk, which limits it to a fiftieth of the time. */
const STEP_PAUSE_MS = 300;

/**
 * Compares the members' states from time to time, while the service is in use. The members walk over the state in short
 * steps, so that no call waits for a whole walk. Each takes a step where `compare` stands in the order, so all see the
 * same values although commands change them between the steps. The walk also measures the state, and shows whether it
 * could be sent to a joining node.
 */
export class StateComparison {
  /** The number of steps that have begun. Several members may ask for the same one. */
  #count = 0;
  /** The digests of the step that is under way. That of a state which cannot be serialized is null. */
  #digests: Map<number, number | null> | null = null;
  /** Whether a walk has begun, and this node has not taken its last step. */
  #isWalking = false;
  /** Whether the author's code has run since the last walk began. */
  #isStateUsed = false;
  #cancelTimer: (() => void) | null = null;

  /** @param differed called when some members have given up their copies, and need the state again */
  constructor(
    readonly round: Round,
    readonly differed: () => void,
  ) {}

  /** The author's code has run, so the state may have changed. */
  stateUsed(): void {
    if (this.#isStateUsed) return;
    this.#isStateUsed = true;
    if (this.#digests === null && !this.#isWalking) this.#schedule(WALK_PAUSE_MS);
  }

  end(): void {
    this.#cancelTimer?.();
  }

  compare(number: number): void {
    if (number !== this.#count) return;
    const { replica, status, send } = this.round;
    this.#count++;
    this.#digests = new Map();
    if (!this.#isWalking) this.#isStateUsed = false;
    this.#cancelTimer?.();
    replica.run({ type: "digest" }, (result) => {
      this.#isWalking = "isLast" in result && !result.isLast;
      if ("failure" in result) {
        const advice = "Correct the state with a command before you restart any node.";
        status.setProblem(
          "serialization",
          `The state cannot be sent to a joining node. ${result.failure}. ${advice}`,
        );
        send({ type: "digest", digest: null });
        return;
      }
      if (result.isLast) {
        status.setProblem("serialization", null);
        status.setNumber("bytes", result.bytes);
      }
      send({ type: "digest", digest: result.digest });
    });
  }

  receiveDigest(nodeId: number, digest: number | null): void {
    const digests = this.#digests;
    if (digests === null) return;
    digests.set(nodeId, digest);
    if (digests.size !== this.round.members.size) return;
    this.#digests = null;
    if (new Set(digests.values()).size > 1) this.#resolveDifference(digests);
    else if (this.#isWalking) this.#schedule(STEP_PAUSE_MS);
    else if (this.#isStateUsed) this.#schedule(WALK_PAUSE_MS);
  }

  #schedule(pauseMs: number): void {
    const { host, send } = this.round;
    this.#cancelTimer = host.setTimer(pauseMs, () => send({ type: "compare", number: this.#count }));
  }

  /** The state that most members have stays, if it can be sent; among equals, that of the lowest node. */
  #resolveDifference(digests: ReadonlyMap<number, number | null>): void {
    const { members, status, replica, self } = this.round;
    const nodeIds = [...members.keys()];
    let kept: number[] = [];
    for (const nodeId of nodeIds) {
      const same = nodeIds.filter((other) => digests.get(other) === digests.get(nodeId));
      if (digests.get(nodeId) !== null && same.length > kept.length) kept = same;
    }
    const replaced = nodeIds.filter((nodeId) => !kept.includes(nodeId));
    status.setProblem(
      "difference",
      `The state on ${describeNodes(replaced)} differed from that on ${describeNodes(kept)}, which replaced it. Callers may have received wrong answers. Possible causes: a query changes the state; a command depends on more than its arguments, or stores a large module constant; the nodes run different code under one version. Correct the service, and restart the nodes one by one.`,
    );
    if (replaced.includes(self.nodeId)) replica.copy = null;
    this.differed();
  }
}

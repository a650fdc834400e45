import type { ServiceHost } from "@corosync/engine";
import { describeNodes } from "@corosync/engine/internal";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import type { ServiceStatus } from "../status/service-status.ts";

/** The pause between two complete passes (walks) over the state, when the members compare their copies. */
const WALK_PAUSE_MS = 1000;
/** The pause between two steps of a walk over the state. It limits the comparison to about 2% of the time. */
const STEP_PAUSE_MS = 300;

export interface ComparisonParts {
  readonly host: Pick<ServiceHost, "setTimer">;
  readonly tasks: Pick<TaskQueue, "run">;
  readonly replica: Pick<LocalReplica, "copy" | "saveSnapshot">;
  readonly status: Pick<ServiceStatus, "setProblem">;
}

/**
 * Periodically checks that all members have the same state, while the service is in use.
 *
 * A nondeterministic command makes the copies diverge silently, but hashing a large state at once would block calls. So
 * the members walk over the state in short steps, and exchange a digest after each step. Commands may change the state
 * between steps. The digests still match, because each member takes its step at the point of the total order where the
 * `compare` message is delivered. The walk also shows whether the state could be serialized.
 *
 * Example: after one step, nodes 1 and 3 report the same digest, and node 2 reports another. Node 2 marks its copy as
 * diverged, and a new round sends it the state of nodes 1 and 3.
 */
export class StateComparison {
  /**
   * The number of comparison steps that have begun in this round. Several members may request the same step, and this
   * number identifies the duplicates.
   */
  #count = 0;
  /**
   * The digests received for the current step by node id, or null between steps. A digest is null if that node's state
   * cannot be serialized.
   */
  #digests: Map<number, number | null> | null = null;
  /** True if a walk over the state has begun, and this node has not taken its last step. */
  #isWalking = false;
  /** True if the service's code has run since the last walk began, so that another walk is needed. */
  #isStateUsed = false;
  #cancelTimer: (() => void) | null = null;

  /**
   * @param differed called when the states differed, so that some members need a state transfer
   */
  constructor(
    private readonly round: RoundContext,
    private readonly parts: ComparisonParts,
    private readonly differed: () => void,
  ) {}

  /** Called whenever the service's code runs and so may change the state. Schedules a comparison if none is pending. */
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
    const { send } = this.round;
    const { tasks, status } = this.parts;
    this.#count++;
    this.#digests = new Map();
    if (!this.#isWalking) this.#isStateUsed = false;
    this.#cancelTimer?.();
    tasks.run({ type: "digest" }, (result) => {
      this.#isWalking = "isLast" in result && !result.isLast;
      if ("failure" in result) {
        const advice = "Correct the state with a command. Until then, the journal keeps growing.";
        status.setProblem("serialization", `The state cannot be serialized. ${result.failure}. ${advice}`);
        send({ type: "digest", digest: null });
        return;
      }
      if (result.isLast) status.setProblem("serialization", null);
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
    const { send } = this.round;
    const { host } = this.parts;
    this.#cancelTimer = host.setTimer(pauseMs, () => send({ type: "compare", number: this.#count }));
  }

  /**
   * Called when the members' digests differ. Keeps the state that the largest group of members shares, among the states
   * that can be serialized. A tie goes to the group with the lowest node id. The other members replace their copies.
   */
  #resolveDifference(digests: ReadonlyMap<number, number | null>): void {
    const { members, self } = this.round;
    const { status, replica } = this.parts;
    const nodeIds = [...members.keys()];
    let kept: number[] = [];
    for (const nodeId of nodeIds) {
      const same = nodeIds.filter((other) => digests.get(other) === digests.get(nodeId));
      if (digests.get(nodeId) !== null && same.length > kept.length) kept = same;
    }
    const replaced = nodeIds.filter((nodeId) => !kept.includes(nodeId));
    status.setProblem(
      "difference",
      `The state on ${describeNodes(replaced)} differed from that on ${describeNodes(kept)}, which replaced it. Callers may have received wrong answers. Possible causes: a command depends on a variable of its module, a file or the time zone; the nodes run different code under one version. Correct the service, and restart the nodes one by one.`,
    );
    // A replay of the journal could give yet another state, so the members that keep their state take a snapshot.
    if (!replaced.includes(self.nodeId)) replica.saveSnapshot("optional");
    else if (replica.copy !== null) replica.copy.divergedOn = self.nodeId;
    this.differed();
  }
}

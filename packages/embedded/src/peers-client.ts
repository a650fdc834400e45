import { setTimeout as delay } from "node:timers/promises";
import {
  ask,
  type ClientConnection,
  CsError,
  FORMATS,
  requestHeader,
  responseHeader,
  stampRequest,
} from "@corosync/engine";
import { writeRequestHeader } from "@corosync/engine/internal";
import {
  type Names,
  PEERS_REQUEST_ID,
  type PeersRequest,
  type PeersState,
  writeJson,
} from "./peer-messages.ts";

const POLL_MS = 25;
const NOT_RECOVERED =
  "timed out before the store had recovered, so the recovery was cancelled. The instance's warnings say what the store is waiting for. If an instance has the store of another cluster, stop that instance, and repeat this command";

/** The client of a node's peer service. Nothing else may use its connection. */
export class PeersClient {
  constructor(
    readonly connection: ClientConnection,
    readonly signal?: AbortSignal,
    readonly sleep: (ms: number) => Promise<void> = delay,
  ) {}

  /** Repeats a request until it is accepted, and its answer satisfies `isDone`. */
  async ask(request: PeersRequest, isDone = (_state: PeersState) => true): Promise<PeersState> {
    const bytes = stampRequest(writeJson(request, requestHeader.size), FORMATS);
    writeRequestHeader(bytes, PEERS_REQUEST_ID);
    for (;;) {
      this.signal?.throwIfAborted();
      try {
        const response = await ask(this.connection, bytes, "setPeers", this.signal);
        const text = new TextDecoder().decode(response.subarray(responseHeader.size));
        const state = JSON.parse(text);
        if (isDone(state)) return state;
      } catch (error) {
        if ((error as CsError).code !== "CS_ERR_TRY_AGAIN") throw error;
      }
      await this.sleep(POLL_MS);
    }
  }

  /** Returns the node's state. While the ring is changing, this waits until the members are known. */
  state(): Promise<PeersState> {
    return this.ask({}, hasMembers);
  }

  /** Founds a cluster of the members of the ring. @throws Error if the node knows of a cluster */
  async found(): Promise<void> {
    await this.ask({ founds: true }).catch((cause: CsError) => {
      throw cause.code === "CS_ERR_EXIST" ? new Error("a cluster exists already", { cause }) : cause;
    });
    const { self, voters, members } = await this.ask({}, (state) => state.isOpen && hasMembers(state));
    if (!isSameList(voters, [self]))
      throw new Error("this instance has joined an existing cluster in the meantime");
    await this.setVoters(members, true);
  }

  /**
   * Continues without the lost majority. This node becomes the only voter, and then adds those of
   * `PeersState.latestVoters` that are in the ring.
   * @throws Error if the store has its majority, has no data, or has not recovered when the signal times out
   */
  async recover(): Promise<void> {
    const { self, voters, latestVoters, isOpen } = await this.state();
    if (isOpen) throw new Error("the cluster has its majority, so there is nothing to recover");
    if (voters.length === 0)
      throw new Error("this instance has no data; run the command on an instance that has data");
    await this.ask({ isForced: true }, (state) => state.isOpen).catch((cause: Error) => {
      throw cause.name === "TimeoutError" ? new Error(NOT_RECOVERED, { cause }) : cause;
    });
    // The members are read again, because a voter may have joined or left the ring during the recovery.
    const { members } = await this.state();
    await this.setVoters(members.filter((name) => name === self || latestVoters.includes(name)));
  }

  /** Does the work of `EmbeddedCluster.setPeers`. */
  async setVoters(names: Names, isFirstList = false): Promise<void> {
    await this.ask({ names, isFirstList });
    await this.ask({}, ({ voters, requested, isSettled }) => {
      if (requested !== null && isSameList(requested, names)) return isSettled && isSameList(voters, names);
      const advice = `Another request has replaced the list of voters with ${(requested ?? voters).join(", ")}.`;
      throw new CsError("CS_ERR_INTERRUPT", "setPeers", { advice });
    });
  }
}

function hasMembers({ members }: PeersState): boolean {
  return members.length > 0;
}

function isSameList(a: Names, b: Names): boolean {
  return a.join() === b.join();
}

/** What `corosync-peers` prints: a line for each instance, and one for a change that is still to be made. */
export function listLines({
  voters,
  members,
  requested,
}: Pick<PeersState, "voters" | "members" | "requested">): string[] {
  const role = (name: string) => (voters.includes(name) ? "voter" : "non-voter");
  const names = [...new Set([...voters, ...members])].sort();
  const lines = names.map((name) => `${name} ${role(name)} ${members.includes(name) ? "present" : "absent"}`);
  if (requested !== null && !isSameList(requested, voters)) lines.push(`requested: ${requested.join(" ")}`);
  return lines;
}

import {
  CsError,
  type MembershipRecord,
  type QuorumChange,
  type QuorumEvent,
  type VoteInformation,
} from "@corosync/client";
import type { QuorumtoolCluster } from "../src/quorumtool/corosync-quorumtool.ts";

/** The state of a recorded cluster as its first node sees it. Node ids are 1, 2, 3, … unless given. */
export interface Situation {
  readonly votequorum: boolean;
  readonly expected: number;
  readonly members: number;
  /** The ids of the members, in the order of the quorum service. */
  readonly nodeIds?: readonly number[];
  readonly names: readonly string[];
  readonly ring: number;
  /** Whether wait_for_all is still waiting for some nodes. */
  readonly waiting?: boolean;
  readonly twoNode?: boolean;
  readonly waitForAll?: boolean;
  readonly lastManStanding?: boolean;
  readonly autoTieBreaker?: boolean;
  readonly allowDownscale?: boolean;
  readonly device?: VoteInformation["device"];
}

const NO_DEVICE = {
  name: "",
  votes: 0,
  registered: false,
  alive: false,
  castsVote: false,
  masterWins: false,
  hasExtraInformation: false,
};

/** A cluster that answers the tool as the recorded one did: its votes can be changed, by C's rules. */
export class RecordedCluster implements QuorumtoolCluster {
  readonly #situation: Situation;
  readonly #view: readonly number[];
  readonly #votes: number[];
  #expected: number;
  #device: VoteInformation["device"];
  /** Nodes that are not there any more when the tool asks. */
  readonly gone = new Set<number>();

  constructor(situation: Situation) {
    this.#situation = situation;
    this.#view = situation.nodeIds ?? Array.from({ length: situation.members }, (_, i) => i + 1);
    this.#votes = this.#view.map(() => 1);
    this.#expected = situation.expected;
    this.#device = situation.device ?? NO_DEVICE;
  }

  quarantines: QuorumtoolCluster["quarantines"] = () => Promise.resolve([]);

  readonly nodelist = async () => ({
    clusterName: "",
    nodes: this.#situation.names.map((name, at) => ({ nodeId: at + 1, name, address: `10.66.0.${at + 1}` })),
  });

  readonly names = {
    nodelist: () => Promise.resolve(new Map(this.#situation.names.map((name, at) => [at + 1, name]))),
    addresses: (nodeId: number) =>
      this.gone.has(nodeId)
        ? Promise.reject(new CsError("CS_ERR_NOT_EXIST", "cfg get_node_addrs"))
        : Promise.resolve([`10.66.0.${nodeId}`, `10.66.1.${nodeId}`].slice(0, this.#links)),
    // The recorded hosts had no resolver.
    reverse: () => Promise.resolve(""),
  };

  get #links(): number {
    return this.#situation.names.length === 0 ? 1 : 2;
  }

  provider(): Promise<string | null> {
    return Promise.resolve(this.#situation.votequorum ? "corosync_votequorum" : null);
  }

  /** Null, as with the C daemon, unless a test sets a history. */
  history: readonly MembershipRecord[] | null = null;

  readonly membershipHistory = () => Promise.resolve(this.history);

  close(): Promise<void> {
    return Promise.resolve();
  }

  readonly cfg = { localNodeId: () => Promise.resolve(this.#view[0] ?? 1) };

  readonly quorum = {
    hasProvider: () => Promise.resolve(this.#situation.votequorum),
    track: () => Promise.resolve(new PresentQuorum(this.#present())),
  } as unknown as QuorumtoolCluster["quorum"];

  readonly votequorum = {
    information: (nodeId = 0) => this.#information(nodeId === 0 ? this.#view[0]! : nodeId),
    setExpectedVotes: (votes: number) => {
      const refused = votes < this.#total || this.#majority(votes) > this.#total;
      if (refused) return Promise.reject(new CsError("CS_ERR_INVALID_PARAM", "setexpected"));
      this.#expected = votes;
      return Promise.resolve();
    },
    setVotes: (nodeId: number, votes: number) => {
      if (!this.#view.includes(nodeId))
        return Promise.reject(new CsError("CS_ERR_NAME_NOT_FOUND", "setvotes"));
      this.#votes[this.#view.indexOf(nodeId)] = votes;
      this.#expected = Math.max(this.#expected, this.#total);
      return Promise.resolve();
    },
    unregisterDevice: () => {
      this.#device = NO_DEVICE;
      return Promise.resolve();
    },
  } as unknown as QuorumtoolCluster["votequorum"];

  get #total(): number {
    const nodes = this.#votes.reduce((sum, votes) => sum + votes, 0);
    return nodes + (this.#device.castsVote ? this.#device.votes : 0);
  }

  #majority(expected: number): number {
    const { twoNode, members } = this.#situation;
    return twoNode === true && members <= 2 ? 1 : (Math.max(expected, this.#total) + 2) >> 1;
  }

  get #quorate(): boolean {
    const { votequorum, waiting } = this.#situation;
    return !votequorum || (waiting !== true && this.#total >= this.#majority(this.#expected));
  }

  #present(): QuorumChange {
    const ringId = { representative: this.#view[0] ?? 1, sequence: this.#situation.ring };
    return { type: "quorum", quorate: this.#quorate, ringId, view: this.#view };
  }

  #information(nodeId: number): Promise<VoteInformation> {
    if (this.gone.has(nodeId)) return Promise.reject(new CsError("CS_ERR_NOT_EXIST", "getinfo"));
    const { twoNode, waitForAll, lastManStanding, autoTieBreaker, allowDownscale } = this.#situation;
    return Promise.resolve({
      nodeId,
      state: "member",
      votes: this.#votes[this.#view.indexOf(nodeId)]!,
      expectedVotes: this.#expected,
      highestExpected: this.#expected,
      totalVotes: this.#total,
      quorum: this.#majority(this.#expected),
      quorate: this.#quorate,
      twoNode: twoNode ?? false,
      waitForAll: waitForAll ?? false,
      lastManStanding: lastManStanding ?? false,
      autoTieBreaker: autoTieBreaker ?? false,
      allowDownscale: allowDownscale ?? false,
      device: this.#device,
    });
  }
}

/** A subscription that yields the current quorum state. */
class PresentQuorum {
  constructor(readonly present: QuorumChange) {}

  async *events(): AsyncGenerator<QuorumEvent> {
    yield this.present;
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

import { INFO_FLAG } from "../protocol/message-ids.ts";
import type { GetInfoResponse } from "../protocol/requests.ts";
import { deviceNameFromWire } from "./device-name-text.ts";
import { stateName, type VoterState } from "./votequorum-event.ts";

/** The answering node's view of a node, and of the cluster. */
export interface VoteInformation {
  readonly nodeId: number;
  readonly state: VoterState;
  readonly votes: number;
  readonly expectedVotes: number;
  /** Highest expected votes of a member. */
  readonly highestExpected: number;
  /** The votes of the members, plus those of the queried node's device if it casts them. */
  readonly totalVotes: number;
  /** The number of votes needed for quorum. */
  readonly quorum: number;
  /** Whether the answering node is quorate. The options below are also those of the answering node. */
  readonly quorate: boolean;
  readonly twoNode: boolean;
  readonly waitForAll: boolean;
  readonly lastManStanding: boolean;
  readonly autoTieBreaker: boolean;
  readonly allowDownscale: boolean;
  readonly device: DeviceInformation;
}

/** The quorum device of the queried node. */
export interface DeviceInformation {
  /** The name that all nodes' devices have; empty when there is none. */
  readonly name: string;
  readonly votes: number;
  readonly registered: boolean;
  readonly alive: boolean;
  readonly castsVote: boolean;
  readonly masterWins: boolean;
}

/** Converts a getinfo response to the form that programs use. */
export function voteInformation(response: GetInfoResponse): VoteInformation {
  const { nodeId, votes, expectedVotes, highestExpected, totalVotes, quorum, flags } = response;
  const has = (flag: number) => (flags & flag) !== 0;
  return {
    nodeId,
    state: stateName(response.state),
    votes,
    expectedVotes,
    highestExpected,
    totalVotes,
    quorum,
    quorate: has(INFO_FLAG.quorate),
    twoNode: has(INFO_FLAG.twoNode),
    waitForAll: has(INFO_FLAG.waitForAll),
    lastManStanding: has(INFO_FLAG.lastManStanding),
    autoTieBreaker: has(INFO_FLAG.autoTieBreaker),
    allowDownscale: has(INFO_FLAG.allowDownscale),
    device: {
      name: deviceNameFromWire(response.deviceName),
      votes: response.deviceVotes,
      registered: has(INFO_FLAG.deviceRegistered),
      alive: has(INFO_FLAG.deviceAlive),
      castsVote: has(INFO_FLAG.deviceCastsVote),
      masterWins: has(INFO_FLAG.deviceMasterWins),
    },
  };
}

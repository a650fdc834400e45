import { INFO_FLAG } from "../protocol/message-ids.ts";
import type { GetInfoResponse } from "../protocol/requests.ts";
import { deviceNameFromWire } from "./device-name-text.ts";
import { stateName, type VoterState } from "./votequorum-event.ts";

/** The votes of one node and the quorum figures of the cluster, as seen by the node that answers the request. */
export interface VoteInformation {
  readonly nodeId: number;
  readonly state: VoterState;
  readonly votes: number;
  readonly expectedVotes: number;
  /** The highest number of expected votes that any member reports. */
  readonly highestExpected: number;
  /**
   * The total votes of the members. The votes of the queried node's quorum device are included if the device is casting
   * them.
   */
  readonly totalVotes: number;
  /** The number of votes needed for quorum. */
  readonly quorum: number;
  /**
   * Whether the node that answered the request is quorate. The option flags, such as `twoNode`, also describe that node
   * rather than the queried node.
   */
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
  /** The name of the quorum device, which is the same on all nodes. Empty if there is no device. */
  readonly name: string;
  readonly votes: number;
  readonly registered: boolean;
  readonly alive: boolean;
  readonly castsVote: boolean;
  readonly masterWins: boolean;
  /** Whether the device has published bytes that `Votequorum.extraInformation` returns. */
  readonly hasExtraInformation: boolean;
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
      hasExtraInformation: has(INFO_FLAG.deviceHasExtraInformation),
    },
  };
}

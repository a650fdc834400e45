import type { ServiceHost } from "@corosync/engine";
import { NODE_FLAG, NODE_STATE } from "../protocol/message-ids.ts";
import { VoteOptions } from "./vote-options.ts";
import { VoterRecord } from "./voter-record.ts";

/** The storage that keeps the number of expected votes across restarts (spec services-quorum-cmap-cfg 3.12). */
export interface ExpectedVotesStore {
  /**
   * Returns the expected votes that the previous run stored, or 0 if there are none.
   *
   * @throws if the store can be neither read nor created
   */
  load(): number;
  /** Stores the expected votes. The store must report any failure itself. */
  save(expectedVotes: number): void;
}

const RUNTIME = "runtime.votequorum.";

/** The part of a node's state that its configuration sets. It needs no ring. */
export class VoteSettings {
  readonly options = new VoteOptions();
  readonly us: VoterRecord;
  /** The quorum device. Only its votes are used: it has no state and no flags. */
  readonly device = new VoterRecord(0, NODE_STATE.none);
  waitForAllStatus = false;
  /** Expected votes that a downscale does not go below. */
  expectedVotesBarrier = 0;
  /** Highest expected votes ever, when they are tracked. */
  trackedExpectedVotes = 0;
  deviceCanOperate = true;
  /** The votes that the node list gives to each node id. */
  listedVotes: ReadonlyMap<number, number> = new Map();

  constructor(
    readonly host: Pick<ServiceHost, "nodeId" | "map" | "log">,
    readonly store: ExpectedVotesStore,
  ) {
    this.us = new VoterRecord(host.nodeId, NODE_STATE.member);
    this.us.votes = 1;
  }

  setWaitForAllStatus(waiting: boolean): void {
    this.waitForAllStatus = waiting;
    this.us.setFlag(NODE_FLAG.waitForAllStatus, waiting);
    this.publish("wait_for_all_status", "u8", waiting ? 1 : 0);
  }

  setExpectedVotesBarrier(expectedVotes: number): void {
    this.expectedVotesBarrier = expectedVotes;
    this.publish("ev_barrier", "u32", expectedVotes);
  }

  setTrackedExpectedVotes(expectedVotes: number): void {
    this.trackedExpectedVotes = expectedVotes;
    this.publish("ev_tracking_barrier", "u32", expectedVotes);
    this.store.save(expectedVotes);
  }

  setDeviceCanOperate(can: boolean): void {
    this.deviceCanOperate = can;
    this.publish("qdevice_can_operate", "u8", can ? 1 : 0);
  }

  publishTwoNode(): void {
    this.publish("two_node", "u8", this.options.twoNode ? 1 : 0);
  }

  publishTieBreaker(): void {
    this.publish("atb_type", "u32", this.options.tieBreaker.type);
  }

  /** Writes one of the keys of spec services-quorum-cmap-cfg 3.13. */
  protected publish(key: string, type: "u8" | "u32", value: number): void {
    this.host.map.setNumber(`${RUNTIME}${key}`, type, value);
  }
}

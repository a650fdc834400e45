import type { Cluster, VoteInformation } from "@corosync/client";
import { deviceStateText, voteFlagNames } from "@corosync/client/internal";

/** The votes and the quorum of a node, named and written as in the recorded scenarios. */
export interface VoteView {
  readonly quorate: boolean;
  readonly expected_votes: number;
  readonly highest_expected: number;
  readonly total_votes: number;
  readonly quorum: number;
  /** The flags, named and ordered as by corosync-quorumtool. */
  readonly flags: readonly string[];
  /** Votes by node id; 0 is the quorum device, whose votes count where it casts them. */
  readonly members_votes: Readonly<Record<string, number>>;
  /** The keys with this prefix in the configuration map. */
  readonly "runtime.votequorum": Readonly<Record<string, number>>;
}

const PREFIX = "runtime.votequorum.";

/** Queries the local daemon for its votes and quorum. */
export async function voteView(cluster: Cluster): Promise<VoteView> {
  const own = await cluster.votequorum.information();
  const keys: Record<string, number> = {};
  for await (const [key, { value }] of cluster.cmap.entries(PREFIX))
    keys[key.slice(PREFIX.length)] = Number(value);
  return {
    quorate: await cluster.quorum.isQuorate(),
    expected_votes: own.expectedVotes,
    highest_expected: own.highestExpected,
    total_votes: own.totalVotes,
    quorum: own.quorum,
    flags: voteFlagNames(own),
    members_votes: await memberVotes(cluster, own),
    "runtime.votequorum": keys,
  };
}

async function memberVotes(cluster: Cluster, { device }: VoteInformation): Promise<Record<string, number>> {
  const votes: Record<string, number> = {};
  let someDevice = false;
  for (const nodeId of await members(cluster)) {
    const member = await cluster.votequorum.information(nodeId);
    votes[nodeId] = member.votes;
    someDevice ||= member.device.registered;
  }
  if (someDevice) votes[0] = device.castsVote ? device.votes : 0;
  return votes;
}

/** A node's knowledge of the quorum devices of the members. */
export interface DeviceView {
  /** Empty when there is none. */
  readonly name: string;
  /** The states of registered devices, by node id, as corosync-quorumtool writes them: "A,V,NMW". */
  readonly states: Readonly<Record<string, string>>;
}

/** Queries the local daemon for the members' quorum devices. */
export async function deviceView(cluster: Cluster): Promise<DeviceView> {
  const states: Record<string, string> = {};
  for (const nodeId of await members(cluster)) {
    const { device } = await cluster.votequorum.information(nodeId);
    if (device.registered) states[nodeId] = deviceStateText(device);
  }
  const { name } = (await cluster.votequorum.information()).device;
  return { name, states };
}

/** The members according to the quorum service. */
async function members(cluster: Cluster): Promise<readonly number[]> {
  const events = await cluster.quorum.track();
  try {
    for await (const event of events) if (event.type === "quorum") return event.view;
    throw new Error("quorum tracking ended without an event");
  } finally {
    await events.close();
  }
}

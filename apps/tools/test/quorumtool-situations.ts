import type { Situation } from "./recorded-cluster.ts";

const plain = { votequorum: true, expected: 3, names: ["g1", "g2", "g3"], ring: 9 };
/** Three nodes that agree. */
export const three: Situation = { ...plain, members: 3 };
const device = {
  name: "Qdevice",
  votes: 1,
  registered: true,
  alive: true,
  castsVote: true,
  masterWins: false,
  hasExtraInformation: false,
};
/** Two nodes with a quorum device. */
export const withDevice = { ...three, expected: 3, members: 2, device };
const twoNode: Situation = { ...plain, expected: 2, names: [], twoNode: true, waitForAll: true, members: 1 };

/** The recorded situations, as far as the tool can see them. */
export const SITUATIONS: Readonly<Record<string, Situation | null>> = {
  "no daemon running": null,
  "three nodes, knet, two links, votequorum, all up": three,
  "three nodes, knet, two links, votequorum, all up, as uid 65534": null,
  "three nodes configured, node 3 stopped": { ...plain, expected: 4, members: 2, ring: 0xd },
  "three nodes configured, only node 1 up (not quorate)": { ...plain, expected: 4, members: 1, ring: 0x11 },
  "one node, knet, no quorum provider": { ...plain, votequorum: false, members: 0 },
  "two_node cluster, node 2 not started, nodes without name": { ...twoNode, ring: 5, waiting: true },
  "two_node cluster, both nodes up, nodes without name": { ...twoNode, members: 2 },
  "wait_for_all, last_man_standing, auto_tie_breaker, allow_downscale; node 2 not started": {
    ...{ ...plain, expected: 2, members: 1, ring: 5, waiting: true, waitForAll: true },
    ...{ lastManStanding: true, autoTieBreaker: true, allowDownscale: true },
  },
  "quorum.device configured, qdevice not running": { ...plain, members: 1, ring: 5 },
  "udpu, three configured, two running": { ...plain, members: 2 },
  "two nodes, quorum.device model net, qdevice not yet started": { ...plain, members: 2 },
  "two nodes, qdevice (model net, ffsplit, no TLS) running on both, qnetd on a third host": withDevice,
  "the same, corosync and qdevice of node 2 gone": { ...withDevice, members: 1, ring: 0xd },
  "the same, qnetd gone too": {
    ...{ ...withDevice, members: 1, ring: 0xd },
    device: { ...device, castsVote: false },
  },
  "the same, after corosync-quorumtool -f": { ...plain, members: 1, ring: 0xd },
  "uidgid.uid.65534 = 1 set at run time, as uid 65534": {
    ...{ ...plain, members: 1, twoNode: true, waitForAll: true },
  },
};

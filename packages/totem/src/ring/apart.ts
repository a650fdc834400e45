import { type Join, PROCESSOR_COUNT_MAX } from "../wire/join.ts";
import { addAll, without } from "./node-set.ts";
import type { Apart, Peer } from "./peer.ts";
import type { RingCore } from "./ring-core.ts";

/**
 * Two nodes are apart when one does not list or does not hear the other: no ring can have both. C forms a new ring for
 * every node that a member hears, and keeps trying even if that cannot succeed.
 *
 * Here each node learns from the first attempt which nodes it is apart from, and names them in its joins. From then on
 * a ring ignores nodes that are apart from a member. When candidates are apart from each other, all nodes leave out the
 * same ones (spec totem 6.7).
 */

/** The number of a candidate's joins that may be lost before it counts as gone. */
const JOINS_LOST_MAX = 4;

/** Records that a node was heard, through a join or a packet of another ring. */
export function noteHeard(core: RingCore, nodeId: number, ringSequence: number, join: Join | null): void {
  if (!core.behaviour.keepOutApart || nodeId === core.nodeId) return;
  const peer = peerOf(core, nodeId);
  peer.heardMs = core.nowMs;
  peer.ringSequence = ringSequence;
  if (join !== null) noteWord(core, peer, join);
  const apart = core.apart.get(nodeId);
  if (apart === undefined || !isListed(core, nodeId)) return;
  // If one unheard node is back, the fault may be fixed for all of them.
  if (apart.cause === "unheard") askAnew(core, (id) => core.apart.get(id)?.cause === "unheard");
  // A deaf node stays in its ring, so it is tried again only when its ring has changed or it has answered.
  else if (
    apart.cause === "unlisted" ||
    peer.answeredMs === core.nowMs ||
    apart.ringSequence !== ringSequence
  )
    askAnew(core, (id) => id === nodeId);
}

function peerOf(core: RingCore, nodeId: number): Peer {
  const known = core.peers.get(nodeId);
  if (known !== undefined) return known;
  // Limit the map, because packets can carry any number of different node ids.
  if (core.peers.size >= 2 * PROCESSOR_COUNT_MAX)
    for (const id of core.peers.keys()) if (!core.members.includes(id)) core.peers.delete(id);
  const peer = {
    heardMs: 0,
    ringSequence: 0,
    answeredMs: 0,
    gaveUp: false,
    unlisted: [],
    unheard: [],
    leftToOthersMs: 0,
  };
  core.peers.set(nodeId, peer);
  return peer;
}

function noteWord(core: RingCore, peer: Peer, join: Join): void {
  const { systemFrom, processors, failed, unlisted, unheard, leave } = join;
  for (const id of without(unlisted ?? [], peer.unlisted ?? [])) {
    if (!isListed(core, id)) continue;
    core.log(
      "warning",
      `Node ${id} can not join node ${systemFrom}, whose nodelist does not have it. Once it does, reload there.`,
    );
  }
  peer.unlisted = unlisted;
  peer.unheard = unheard;
  peer.gaveUp = !leave && failed.includes(systemFrom);
  // Our nodes list the nodes that they do not hear. For a C node, the failed list serves instead.
  const deafTo = unlisted === null ? failed : unheard;
  const answers = !leave && processors.includes(core.nodeId) && !deafTo.includes(core.nodeId);
  peer.answeredMs = answers ? core.nowMs : 0;
  if (answers && core.toldDeaf.delete(systemFrom)) core.log("notice", `Node ${systemFrom} hears us.`);
}

/** Retries the nodes that a member's join proposes. Our nodes propose them only when something has changed. */
export function noteCall(core: RingCore, { processors, failed, unlisted }: Join): void {
  if (unlisted === null) return;
  const called = without(processors, [...failed, ...core.members]);
  if (called.length > 0) askAnew(core, (id) => called.includes(id));
}

/** Forgets which nodes are apart from the selected ones, to learn it again from the next joins. */
function askAnew(core: RingCore, isAsked: (nodeId: number) => boolean): void {
  const asked = [...new Set([...core.apart.keys(), ...core.peers.keys()])].filter(isAsked);
  for (const id of asked) core.apart.delete(id);
  for (const [id, peer] of core.peers) {
    if (peer.unlisted === null) continue;
    peer.unlisted = asked.includes(id) ? [] : without(peer.unlisted, asked);
    peer.unheard = asked.includes(id) ? [] : without(peer.unheard, asked);
  }
}

/** Records the nodes that had not agreed when the consensus timeout expired, here or at another member. */
export function noteSilent(core: RingCore, silent: readonly number[]): void {
  if (!core.behaviour.keepOutApart) return;
  const { holdMs, mergeMs, consensusMs } = core.config;
  // Look back further: other rings are heard only occasionally, and such a packet may have started this GATHER.
  const sinceMs = Math.min(
    core.gatheringSinceMs - 1,
    core.nowMs - Math.max(consensusMs, 2 * (holdMs + mergeMs)),
  );
  for (const id of silent) {
    const { heardMs, answeredMs, ringSequence, unheard } = peerOf(core, id);
    if (core.apart.has(id) || core.leavers.has(id) || answeredMs > sinceMs) continue;
    // The node itself reports that it does not hear this one. That report stays valid longer than a local guess.
    if (heardMs > sinceMs && unheard.includes(core.nodeId)) continue;
    core.apart.set(id, { cause: heardMs > sinceMs ? "deaf" : "unheard", ringSequence });
  }
}

/** Marks the candidates that cannot be in the next ring as failed. */
export function leaveOut(core: RingCore): void {
  if (!core.behaviour.keepOutApart) return;
  for (const id of core.processors) {
    if (isListed(core, id) || core.apart.get(id)?.cause === "unlisted") continue;
    core.apart.set(id, { cause: "unlisted", ringSequence: 0 });
    if (core.members.includes(id)) continue;
    core.log(
      "warning",
      `Node ${id} is to join and is not in the nodelist of this node, which keeps it out of the ring.`,
    );
  }
  const apart = core.processors.filter((id) => core.apart.has(id));
  addAll(core.failed, apart);
  addAll(core.failed, leavers(core));
}

/**
 * Chooses candidates to leave out until no two are apart. It first drops nodes that are gone, then those that are apart
 * from the most others, then those from the smaller ring, then those with the higher id. All nodes that hear the same
 * joins make the same choice.
 */
export function leavers(core: RingCore): readonly number[] {
  const { peers, members } = core;
  let candidates = without(core.processors, core.failed);
  let pairs = candidates.flatMap((one) =>
    apartFrom(peers.get(one))
      .filter((other) => candidates.includes(other))
      .map((other) => [one, other] as const),
  );
  const found: number[] = [];
  while (pairs.length > 0) {
    const count = (id: number) => new Set(pairs.filter((pair) => pair.includes(id)).flat()).size;
    const ringOf = (id: number) =>
      members.includes(id) ? core.ringId.sequence : peers.get(id)?.ringSequence;
    const ringSize = (id: number) => candidates.filter((other) => ringOf(other) === ringOf(id)).length;
    const order = (a: number, b: number) =>
      Number(isThere(core, a)) - Number(isThere(core, b)) ||
      count(b) - count(a) ||
      ringSize(a) - ringSize(b) ||
      b - a;
    const [last] = without(pairs.flat(), [core.nodeId]).sort(order);
    found.push(last!);
    candidates = without(candidates, [last!]);
    pairs = pairs.filter((pair) => !pair.includes(last!));
  }
  return found;
}

/** Whether a candidate still sends joins. Members get a grace period, because they send none outside GATHER. */
function isThere({ peers, members, config, nowMs, listeningSinceMs }: RingCore, nodeId: number): boolean {
  const sinceMs = nowMs - JOINS_LOST_MAX * config.joinMs - config.sendJoinMs;
  return (
    (peers.get(nodeId)?.heardMs ?? 0) > sinceMs || (members.includes(nodeId) && listeningSinceMs > sinceMs)
  );
}

function apartFrom(peer: Peer | undefined): readonly number[] {
  return peer === undefined ? [] : [...(peer.unlisted ?? []), ...peer.unheard];
}

/** Whether to ignore a node instead of forming a new ring: it cannot join, or a C member must propose it. */
export function isKeptOut(core: RingCore, nodeId: number): boolean {
  if (core.members.includes(nodeId)) return false;
  if (!isListed(core, nodeId) || core.apart.has(nodeId)) return true;
  // Break a deadlock: the others may keep the node out because of this node, and this node because of them.
  if (core.saidApart.includes(nodeId)) return false;
  if (core.state === "operational" && isLeftToOthers(core, nodeId)) return true;
  const apart = apartFrom(core.peers.get(nodeId));
  return without(core.members, core.failed).some(
    (member) => apart.includes(member) || apartFrom(core.peers.get(member)).includes(nodeId),
  );
}

/**
 * Whether this node can leave it to the C members to propose a node. A C member does not report the nodes that it
 * cannot hear, but it proposes every node that it does hear.
 */
function isLeftToOthers(core: RingCore, nodeId: number): boolean {
  const others = core.members.filter((id) => core.peers.get(id)?.unlisted === null);
  if (others.length === 0) return false;
  const peer = peerOf(core, nodeId);
  if (peer.leftToOthersMs === 0) peer.leftToOthersMs = core.nowMs;
  else if (core.nowMs - peer.leftToOthersMs > core.config.consensusMs) {
    peer.leftToOthersMs = Number.POSITIVE_INFINITY;
    core.log(
      "warning",
      `Node ${nodeId} is heard here and not by node ${others.join(" ")}: is it in the nodelist there?`,
    );
  }
  return true;
}

/** Whether a node outside the ring does not hear this node, which must then announce itself. */
export function isMissed({ peers, members, nodeId }: RingCore): boolean {
  for (const [id, peer] of peers) if (!members.includes(id) && apartFrom(peer).includes(nodeId)) return true;
  return false;
}

/** Whether another node runs this implementation, as its joins show. */
export function isOurNode({ peers }: RingCore, nodeId: number): boolean {
  return (peers.get(nodeId)?.unlisted ?? null) !== null;
}

/** Whether no member is a C node. */
export function isOfOurs(core: RingCore): boolean {
  return core.members.every((id) => id === core.nodeId || isOurNode(core, id));
}

/** The nodes that a join names as apart. Deaf nodes are omitted, because each node can detect them itself. */
export function sayApart(core: RingCore): Pick<Join, "unlisted" | "unheard"> {
  if (!core.behaviour.keepOutApart) return { unlisted: null, unheard: [] };
  const entries = [...core.apart];
  const of = (cause: Apart["cause"]) => entries.filter(([, one]) => one.cause === cause).map(([id]) => id);
  const unlisted = of("unlisted").filter((id) => !isListed(core, id));
  const unheard = of("unheard");
  core.saidApart = [...unlisted, ...unheard];
  return { unlisted, unheard };
}

/** After a ring has formed, logs one warning for each node that is heard but does not hear this one. */
export function tellDeaf(core: RingCore): void {
  const { members, environment, toldDeaf } = core;
  for (const id of members) peerOf(core, id).leftToOthersMs = 0;
  const port = environment.port === undefined ? "its UDP port" : `UDP port ${environment.port}`;
  for (const [id, { unheard }] of core.peers) {
    const saysSo = unheard.includes(core.nodeId);
    if (members.includes(id) || toldDeaf.has(id) || !(saysSo || core.apart.get(id)?.cause === "deaf"))
      continue;
    toldDeaf.add(id);
    // A node that is alone cannot tell a deaf node from a ring that keeps it out.
    const what =
      saysSo || members.length > 1
        ? `does not hear us: is ${port} open there?`
        : `does not answer: is ${port} open there, and this node in the nodelist of all that it is with?`;
    core.log("warning", `Node ${id} is heard but ${what}`);
  }
}

function isListed({ behaviour, environment, nodeId }: RingCore, id: number): boolean {
  return !behaviour.keepOutApart || id === nodeId || environment.isListed(id);
}

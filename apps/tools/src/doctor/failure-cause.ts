import type { LeftKind, NodesReason } from "@corosync/client";
import { seconds } from "@corosync/virtual-synchrony/internal";
import {
  type FailureFacts,
  isMeasuredSilence,
  type NodeFacts,
  type Observation,
  silenceMs,
} from "./failure-facts.ts";
import { distinct, listed } from "./wording.ts";

/** What happened within this time of the beginning of a silence is taken to belong to it. A reboot takes longer. */
const SHORTLY_MS = 10_000;
/** A host that is reset for its loss of quorum has started again within this time. */
const REBOOT_MS = 30 * 60_000;

/** The likely cause of an earlier failure. */
export interface FailureCause {
  /** The name of its rule, or `unknown`. */
  readonly name: FailureCauseName | "unknown";
  /** The nodes at which it lies, or between which. */
  readonly nodeIds: readonly number[];
  readonly text: string;
}

/** What a rule needs besides the facts of a node. */
interface Context {
  /** The names of all nodes to which the rule applies. */
  readonly who: string;
  /** The rest of the ring: one name, or `the other nodes`. */
  readonly others: string;
  /** The two sides, such as `gamma and the other nodes`. */
  readonly sides: string;
  readonly linkCount: number;
  /** Whether any member lived to record the end of the ring. */
  readonly hasSurvivor: boolean;
  readonly name: (nodeId: number) => string;
}

/** Returns the cause in words, or a falsy value if the facts do not show it. */
type Rule = (node: NodeFacts, context: Context) => string | false | undefined;

/**
 * The first rule that applies to a suspect names the cause. What a node has recorded of itself comes before what the
 * others saw of it, and conclusions from silence come last. A fenced node ends without a shutdown whatever the cause
 * was, so the end of a daemon counts only if that daemon did not keep running.
 */
const RULES = {
  "kill-request": ({ exit, keptRunning }, { who, name }) =>
    !keptRunning &&
    exit?.killedBy !== undefined &&
    `the daemon on ${who} was killed at the request of a program on ${name(exit.killedBy)}, such as corosync-cfgtool -k`,
  exited: ({ exit, keptRunning }, { who }) =>
    !keptRunning &&
    typeof exit?.code === "number" &&
    (exit.code === 0
      ? `the daemon on ${who} was shut down, but no other node recorded its leave message`
      : `the daemon on ${who} exited with status ${exit.code}; see the daemon's log and the file last_exits in its state directory for the reason`),
  restored: (node, { who }) =>
    ownCause(node) === "restored" && `the host of ${who} was restored from a snapshot`,
  paused: (node, { who }) => {
    const ms = excludingPauseMs(node);
    return ms > 0 && `the daemon on ${who}, or its whole host, was paused for ${seconds(ms)}`;
  },
  "machine-paused": ({ missingMs }, { who }) =>
    missingMs > 0 &&
    `the machine of ${who} was probably paused for ${seconds(missingMs)}; its clocks stopped too`,
  disk: ({ observations }, { who }) =>
    has(observations, "diskStalled") && `the disk of the state directory on ${who} did not respond`,
  interface: ({ observations }, { who, linkCount }) => {
    const faults = observations.filter((one) => "device" in one);
    return (
      affectsAllLinks(faults, linkCount) &&
      listed(distinct(faults.map((fault) => interfaceFault(fault, who))))
    );
  },
  "address-taken": (node, { who }) =>
    node.keptRunning &&
    wasRefused(node) &&
    `another host had the address of ${who}, or a firewall rejected the packets for that address; the daemon on ${who} was running`,
  killed: (node, { who }) =>
    !node.keptRunning &&
    (wasRefusedAtOnce(node) || wasReplaced(node)) &&
    `the daemon on ${who} ${node.exit === null ? "probably ended" : "was killed or crashed"} while its host was running`,
  "wrong-key": (node, { who, others }) =>
    !node.account?.restart && has(bothSides(node), "undecryptable") && wrongKeyText(who, others),
  stalls: (node, { who }) =>
    wasStalling(node) &&
    `the host of ${who} kept stalling for up to ${seconds(longestMs(node.pauses))}, which is typical of a host that is swapping or overloaded`,
  delay: (node, { who, sides, linkCount }) => {
    const delays = bothSides(node).filter((one) => one.kind === "delayed");
    const [delay] = delays;
    if (delay === undefined) return false;
    if (node.keptRunning && node.pauses.length === 0)
      return `link ${delay.link} between ${sides} was probably congested: answers took ${seconds(delay.ms)}, although no pause of the host was recorded`;
    return (
      affectsAllLinks(delays, linkCount) &&
      `answers from ${who} took ${seconds(delay.ms)}: either the host stalled, or link ${delay.link} was congested`
    );
  },
  "packet-loss": (node, { sides, linkCount }) => {
    const losses = bothSides(node).filter((one) => one.kind === "lossy");
    const [loss] = losses;
    const explains = node.keptRunning || (node.exit === null && affectsAllLinks(losses, linkCount));
    return (
      explains &&
      loss &&
      `link ${loss.link} between ${sides} lost many packets (${loss.percent} % of the pings)`
    );
  },
  // A node that has recorded a partial partition still had a path that worked in both directions.
  unheard: ({ lost, lostByOthers }, { who }) =>
    has(lost, "oneWayLink") &&
    !has(lost, "partialPartition") &&
    (has(lostByOthers, "silent") || lost.every(({ kind }) => kind === "oneWayLink")) &&
    `the packets from ${who} did not arrive, although the packets to ${who} did`,
  deaf: ({ lost, lostByOthers }, { who }) =>
    has(lostByOthers, "oneWayLink") &&
    !has(lost, "partialPartition") &&
    `the packets to ${who} did not arrive, although the packets from ${who} did`,
  "partial-partition": (node, { sides }) =>
    has(allReasons(node), "partialPartition") && `only some of the network paths between ${sides} worked`,
  unstable: (node, { who }) =>
    has(allReasons(node), "quarantined", "thisNodeQuarantined", "unreliablePath") &&
    `the connection or the host of ${who} was unstable`,
  "missed-messages": (node, { who }) =>
    ownCause(node) === "failedToReceive" &&
    `${who} repeatedly failed to receive messages that the other nodes had received`,
  network: ({ keptRunning, lost, lostByOthers }, { sides }) =>
    keptRunning &&
    lost.every(isMeasuredSilence) &&
    lostByOthers.some(isMeasuredSilence) &&
    `the network between ${sides} failed, or a firewall dropped all packets; both sides kept running`,
  "no-quorum": ({ observations, account }, { who, hasSurvivor }) => {
    if (hasSurvivor || !account?.restart) return false;
    const sinceMs = account.restart.time.getTime() - REBOOT_MS;
    const loss = observations
      .filter((one) => one.kind === "quorumLost")
      .find(({ time }) => time.getTime() >= sinceMs);
    const why = loss?.withoutDeviceVote ? "the quorum device gave no vote" : "too few votes were left";
    return loss && `${who} lost quorum, because ${why}`;
  },
  "host-down": ({ exit, keptRunning }, { who }) =>
    !keptRunning && exit?.boot?.hasEnded && `the host of ${who} lost power, crashed, froze or was reset`,
  hung: ({ exit, keptRunning }, { who, hasSurvivor }) =>
    !keptRunning &&
    exit?.boot?.hasEnded === false &&
    `the daemon on ${who} ${hasSurvivor ? "hung, " : ""}was killed or crashed; its host kept running`,
} satisfies Record<string, Rule>;

type FailureCauseName = keyof typeof RULES;

/**
 * A fault of a switch can disturb many paths, and which node leaves the ring first is then chance. These rules see only
 * a fault of paths, so they name a node only if the other paths were sound. Otherwise these texts are used,
 * in a context that singles out no node.
 */
const BETWEEN_NODES: Partial<Record<FailureCauseName, Rule>> = {
  delay: RULES.delay,
  "packet-loss": RULES["packet-loss"],
  unheard: (_, { sides }) => `some network paths between ${sides} worked in only one direction`,
  deaf: (_, { sides }) => `some network paths between ${sides} worked in only one direction`,
  "partial-partition": RULES["partial-partition"],
  unstable: (_, { sides }) => `either the network between ${sides} or one of the hosts was unstable`,
  "missed-messages": (_, { sides }) => `messages between ${sides} were repeatedly lost`,
};

/**
 * Chooses the likely cause of a failure.
 * @param linkCount the number of links that each node has
 */
export function causeOfFailure(
  { suspects, nodes, survivors }: FailureFacts,
  linkCount: number,
  name: (nodeId: number) => string,
): FailureCause {
  const contextOf = (found: readonly NodeFacts[]): Context => {
    const who = listed(found.map(({ nodeId }) => name(nodeId)));
    const rest = nodes.filter((node) => !found.includes(node)).map(({ nodeId }) => name(nodeId));
    const others = rest.length === 1 ? listed(rest) : "the other nodes";
    const sides = rest.length === 0 ? who : `${who} and ${others}`;
    return { who, others, sides, linkCount, hasSurvivor: survivors.length > 0, name };
  };
  for (const [cause, rule] of Object.entries(RULES) as [FailureCauseName, Rule][]) {
    const found = suspects.filter((node) => rule(node, contextOf([node])));
    // With several nodes, the details are those of the first. The evidence has the others'.
    const text = found[0] && rule(found[0], contextOf(found));
    if (!text) continue;
    const between = BETWEEN_NODES[cause];
    if (between === undefined || (found.length === 1 && wereOtherPathsSound(found[0]!, nodes)))
      return { name: cause, nodeIds: found.map(({ nodeId }) => nodeId), text };
    const nodeIds = nodes.map(({ nodeId }) => nodeId);
    const sides = nodeIds.length === 2 ? listed(nodeIds.map(name)) : "the nodes";
    const context = { ...contextOf(nodes), sides, who: `one of ${sides}` };
    return { name: cause, nodeIds, text: `${between(found[0]!, context)}; a switch may be the cause` };
  }
  return { name: "unknown", nodeIds: [], text: "no cause was recorded" };
}

/** Whether the records show that the fault was confined to the paths of one node. */
function wereOtherPathsSound(node: NodeFacts, nodes: readonly NodeFacts[]): boolean {
  const others = nodes.filter((one) => one !== node);
  const namesAnother = ({ nodeIds }: { readonly nodeIds: readonly number[] }) =>
    others.some(({ nodeId }) => nodeIds.includes(nodeId));
  const hadOwnFault = ({ lost, observations }: NodeFacts) =>
    lost.some(namesAnother) ||
    observations.some((one) => (one.kind === "delayed" || one.kind === "lossy") && namesAnother(one));
  // Without a record of the other nodes, it is enough that this node heard all of them while none heard this node.
  const isRecorded = node.lostByOthers.length > 0 || node.lost.every(({ kind }) => kind === "oneWayLink");
  return others.length > 1 && isRecorded && !others.some(hadOwnFault);
}

/** Words the cause `wrong-key`. */
export function wrongKeyText(who: string, others: string): string {
  return `the key, cipher or hash of ${who} differed from that of ${others}`;
}

/** One link of several may have been faulty for weeks, and explains no loss by itself. */
function affectsAllLinks(faults: readonly { readonly link: number }[], linkCount: number): boolean {
  return distinct(faults.map(({ link }) => link)).length >= linkCount;
}

/** A busy host has a short pause now and then, so the pauses must have gone on until the node fell silent. */
function wasStalling({ pauses, lostByOthers, observedByOthers }: NodeFacts): boolean {
  if (pauses.length < 2 || lostByOthers.length === 0) return false;
  const limitMs = silenceMs(lostByOthers) + SHORTLY_MS;
  return has(observedByOthers, "delayed") || pauses.some(({ agoMs }) => agoMs <= limitMs);
}

/** Returns the length of a pause that accounts for most of the node's silence, or 0. */
function excludingPauseMs({ account, pauses, lostByOthers }: NodeFacts): number {
  const silentMs = silenceMs(lostByOthers);
  const cause = account?.losses[0]?.reason.cause;
  const recent = pauses.filter(({ agoMs }) => agoMs <= 2 * silentMs);
  const ms = longestMs(cause?.kind === "paused" ? [cause, ...recent] : recent);
  return ms >= silentMs / 2 ? ms : 0;
}

function interfaceFault(
  { kind, device, link }: Extract<Observation, { device: unknown }>,
  who: string,
): string {
  const subject = `${device ?? `the interface of link ${link}`} on ${who}`;
  return {
    noCarrier: `${subject} had no carrier`,
    carrierLost: `${subject} lost its carrier for a short time`,
    interfaceDown: `${subject} was down`,
    addressMissing: `the address of link ${link} was missing on ${who}`,
  }[kind];
}

function wasRefused({ observedByOthers, lostByOthers }: NodeFacts): boolean {
  return has(observedByOthers, "portClosed") || has(lostByOthers, "refused");
}

/** With a long token timeout, a host that has crashed can boot, and then refuse packets, before it is excluded. */
function wasRefusedAtOnce(node: NodeFacts): boolean {
  const isLate = (one: Observation) =>
    one.kind === "portClosed" && one.ms !== undefined && silenceMs(node.lostByOthers) - one.ms > SHORTLY_MS;
  return wasRefused(node) && (node.exit?.boot?.hasEnded === false || !node.observedByOthers.some(isLate));
}

/** Whether a new daemon ran on the same boot of the host before the others had missed the old one. */
function wasReplaced({ exit, lostByOthers }: NodeFacts): boolean {
  return exit?.boot?.hasEnded === false && has(lostByOthers, "restarted", "otherRing");
}

function ownCause({ account }: NodeFacts) {
  return account?.losses[0]?.reason.cause.kind;
}

function bothSides({ observations, observedByOthers }: NodeFacts): Observation[] {
  return [...observedByOthers, ...observations];
}

function allReasons({ lost, lostByOthers }: NodeFacts): NodesReason<LeftKind>[] {
  return [...lost, ...lostByOthers];
}

function has<Kind extends string>(
  items: readonly { readonly kind: Kind }[],
  ...kinds: NoInfer<Kind>[]
): boolean {
  return items.some(({ kind }) => kinds.includes(kind));
}

function longestMs(pauses: readonly { readonly ms: number }[]): number {
  return Math.max(0, ...pauses.map(({ ms }) => ms));
}

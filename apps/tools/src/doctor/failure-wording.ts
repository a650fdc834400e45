import type { LeftKind, MembershipRecord, NodesReason } from "@corosync/client";
import { nodelistOfStatus } from "@corosync/cmap/internal";
import type { RecordedNodelist } from "@corosync/virtual-synchrony";
import {
  clusterRemark,
  describeLeft,
  describeObservation,
  hostOf,
  isSameHost,
  namesAsRecorded,
} from "@corosync/virtual-synchrony/internal";
import { localTime } from "../quorumtool/history.ts";
import { ringIdText } from "../quorumtool/report.ts";
import {
  type Account,
  type Failure,
  hasFailedBefore,
  hasSameHosts,
  isMajority,
  joinFailures,
  previousExit,
} from "./earlier-failures.ts";
import type { Evidence } from "./evidence.ts";
import { distinct, listed } from "./wording.ts";

const WEEK_MS = 7 * 24 * 60 * 60 * 1000;
const JOURNAL_ADVICE = "if the host was reset, read the previous boot's journal there: journalctl -b -1 -e";

/** A failure as the report shows it. */
export interface EarlierFailure {
  /** By the clock of a node on the largest side. If no node outlived the ring, it is the time of the next start. */
  readonly time: Date;
  /** The ring that ended. */
  readonly ringId: string;
  readonly text: string;
  /** What the nodes saw. Those that saw the same share an entry. */
  readonly seen: readonly {
    readonly nodeIds: readonly number[];
    /** The hosts that had these ids then. */
    readonly names: readonly string[];
    readonly text: string;
  }[];
}

type Name = (nodeId: number) => string;

/** Returns the failures of the week before `nowMs`, the oldest first, and the nodes whose histories are missing. */
export function earlierFailures(evidence: Evidence, nowMs: number) {
  const { histories = [], daemon, settings } = evidence;
  const today = todaysNodelist(evidence);
  const asked = histories.map(({ nodeId }) => nodeId);
  const nodes = daemon.state === "answers" ? daemon.nodes : (settings?.links[0]?.members ?? []);
  return {
    failures: joinFailures(histories, today)
      .flatMap((failure) => describe(failure, asked, today) ?? [])
      .filter(({ time }) => nowMs - time.getTime() <= WEEK_MS),
    notAsked: nodes.map(({ nodeId }) => nodeId).filter((nodeId) => !asked.includes(nodeId)),
  };
}

/** Names nodes as the nodelist does, so that a failure reads the same on every node. */
export function shortNames(evidence: Evidence): Name {
  return namesAsRecorded(undefined, todaysNodelist(evidence));
}

function todaysNodelist({ daemon, file }: Evidence): RecordedNodelist {
  if (daemon.state === "answers") return nodelistOfStatus(daemon);
  return file?.nodelist ?? { clusterName: "", nodes: [] };
}

/** Formats a local time to the second, without its date if that is the date of `context`. */
export function timeText(time: Date, context?: Date): string {
  const [date = "", clock = ""] = localTime(time).split(/[ .]/);
  return context !== undefined && localTime(context).startsWith(date) ? clock : `${date} ${clock}`;
}

function describe(
  failure: Failure,
  asked: readonly number[],
  today: RecordedNodelist,
): EarlierFailure | null {
  const { ring, members, accounts } = failure;
  const name = namesAsRecorded(ring.nodelist, today);
  const witnesses = accounts
    .filter(({ losses }) => losses.length > 0)
    .sort((a, b) => b.side.length - a.side.length);
  const time = (witnesses[0]?.losses[0] ?? accounts.find(({ restart }) => restart !== null)?.restart)?.time;
  if (time === undefined) return null;
  const reasons = witnesses.flatMap(reasonsOf).sort((a, b) => a.ms - b.ms);
  const seenBy = new Map<string, number[]>();
  for (const nodeId of members) {
    const account = accounts.find((one) => one.nodeId === nodeId);
    const [then, now] = [hostOf(ring.nodelist, nodeId), hostOf(today, nodeId)];
    const gap =
      then && now && !isSameHost(then, now)
        ? `no history was received; node id ${nodeId} has another name or address today`
        : asked.includes(nodeId)
          ? "the history received does not cover that time"
          : "could not be asked";
    for (const text of account === undefined ? [gap] : distinct(accountLines(account, reasons, time, name)))
      seenBy.set(text, [...(seenBy.get(text) ?? []), nodeId]);
  }
  return {
    time,
    ringId: ringIdText(ring.ringId),
    text: headline(failure, witnesses, time, name) + clusterRemark(ring.nodelist, today),
    seen: [...seenBy].map(([text, nodeIds]) => ({ nodeIds, names: nodeIds.map(name), text })),
  };
}

/** @param witnesses the accounts with losses, the largest side first */
function headline(
  { ring, members, accounts }: Failure,
  witnesses: readonly Account[],
  time: Date,
  name: Name,
): string {
  const names = (nodeIds: readonly number[]) => listed(nodeIds.toSorted((a, b) => a - b).map(name));
  const restarted = accounts.filter(({ restart }) => restart !== null).map(({ nodeId }) => nodeId);
  const [witness] = witnesses;
  if (witness === undefined) {
    const failed = accounts.filter(({ restart }) => restart !== null && hasFailedBefore(restart));
    return `${names(failed.map(({ nodeId }) => nodeId))} started again without having been shut down`;
  }

  const { side, after, losses } = witness;
  const lost = members.filter((id) => !side.includes(id));
  const reunion = after
    .slice(losses.length - 1)
    .find((later) => lost.every((id) => later.members.includes(id)) && hasSameHosts(ring, later, lost));
  const at = reunion && timeText(reunion.time, time);
  if (isMajority(side, members)) {
    const how = lost.every((id) => restarted.includes(id)) ? " after a restart" : "";
    return `${names(lost)} left${at ? `, and returned${how} at ${at}` : ""}`;
  }
  const isEachAlone = witnesses.length === members.length && side.length === 1;
  const what = isEachAlone
    ? `${names(members)} lost contact with each other`
    : `${names(side)} lost contact with ${names(lost)}`;
  return `${what}${at ? ` until ${at}` : ""}`;
}

function reasonsOf({ losses }: Account): NodesReason<LeftKind>[] {
  return losses.flatMap(({ reason }) => reason.left);
}

/** @param reasons those of all nodes, the shortest duration first */
function accountLines(
  account: Account,
  reasons: readonly NodesReason<LeftKind>[],
  time: Date,
  name: Name,
): string[] {
  const { losses, side, restart, before } = account;
  // Each node measures a slightly different silence. With the shortest one, they can share a line.
  const left = reasonsOf(account).map((own) => {
    const same = reasons.find(({ kind, nodeIds }) => kind === own.kind && `${nodeIds}` === `${own.nodeIds}`);
    return { ...own, ms: (same ?? own).ms };
  });
  const lines = [
    ...losses.flatMap((loss) => observationLines(loss, name)),
    ...left.map((one) => `lost ${listed(one.nodeIds.map(name))} (${describeLeft(one, name)})`),
  ];
  const deaf = left.flatMap(({ kind, nodeIds }) => (kind === "oneWayLink" ? nodeIds : []));
  if (side.length === 1 && deaf.length > 1)
    lines.push("it heard the others, but no node heard it, so check this host first");
  const exit = restart && previousExit(restart);
  // A watchdog may have reset the host before it had a new ring.
  const expiry = before.at(-1)?.observations?.findLast(({ kind }) => kind === "quorumExpired");
  if (expiry !== undefined) lines.push(describeObservation(expiry, name));
  else if (losses.length === 0)
    lines.push(quorumLoss(before, time, name) ?? unrecordedLoss(exit?.code ?? null));
  if (restart !== null)
    lines.push(`started at ${timeText(restart.time, time)}${exit ? `; ${describeObservation(exit)}` : ""}`);
  return lines;
}

/** A spare link may have been dead for weeks, and must not pass for the reason why another node was lost. */
function observationLines({ observations = [], members }: MembershipRecord, name: Name): string[] {
  return observations.map((one) => {
    const hadOtherLink = "device" in one && members.length > 1;
    return `${describeObservation(one, name)}${hadOtherLink ? ", but another link still worked" : ""}`;
  });
}

/** Says where to look for the cause if a node has not recorded the loss. @param exitCode null if it is unknown */
function unrecordedLoss(exitCode: number | null): string {
  if (exitCode === null) return `left no record of the cause; ${JOURNAL_ADVICE}`;
  if (exitCode === 0) return "was shut down, but no other node has recorded its leave message";
  return "the daemon exited; its log and the file last_exits in its state directory say why";
}

/** Says who had been stopped, if a node lost quorum in its last rings although nothing failed. */
function quorumLoss(before: readonly MembershipRecord[], time: Date, name: Name): string | null {
  const rings = before.slice(before.findLastIndex(({ reason }) => reason.joined.length > 0) + 1);
  const loss = rings
    .flatMap(({ observations = [] }) => observations)
    .findLast(({ kind }) => kind === "quorumLost");
  const stops = rings.flatMap((ring) =>
    ring.reason.left
      .flatMap(({ kind, nodeIds }) => (kind === "shutDown" ? nodeIds : []))
      .map((nodeId) => `${name(nodeId)} was stopped at ${timeText(ring.time, time)}`),
  );
  if (loss === undefined || stops.length === 0) return null;
  return `${listed(stops)}; quorum was lost at ${timeText(loss.time, time)}`;
}

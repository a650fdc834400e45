import type { QuarantineEvent, QuarantineReport } from "@corosync/virtual-synchrony";
import {
  describeQuarantine,
  quarantinedUntil,
  quarantineReports,
} from "@corosync/virtual-synchrony/internal";
import type { Join } from "../../wire/join.ts";
import type { RingEnvironment } from "../environment.ts";
import {
  OVERLOAD_ADVICE,
  oneWayText,
  repairedText,
  sendRefusalText,
  UNHEARD_ADVICE,
} from "../path-warnings.ts";
import { NO_QUARANTINE } from "../totem-config.ts";
import type { Separation } from "./quarantine.ts";
import type { Reachability } from "./reachability.ts";
import { isMajority, type Situation } from "./situation.ts";

/**
 * A warning about a node that is kept out of the ring. The warning is logged once, after its condition has been true
 * for `delayMs`.
 */
interface Warning {
  readonly kind: "oneWay" | "leftToC" | "probation" | "refused";
  readonly text: string;
  readonly delayMs: number;
}

type LogEnvironment = Pick<RingEnvironment, "log" | "portOf" | "sendError" | "quarantineChanged">;

/** Tells the administrator why a node stays out of the ring, and what to check (spec totem 6.7). */
export class AdmissionLog {
  readonly #nodeId: number;
  readonly #reachability: Reachability;
  readonly #environment: LogEnvironment;
  /** The current warning about each node, by node id: its kind, when its condition began, and whether it was logged. */
  readonly #warnings = new Map<number, { kind: Warning["kind"]; sinceMs: number; isLogged: boolean }>();
  /**
   * The quarantines whose beginning has been logged but whose end has not, keyed by `subjectOf`. `harms` holds the
   * reasons that have already been logged for the quarantine, so that each reason is logged once.
   */
  readonly #quarantines = new Map<string, { report: QuarantineReport; harms: Set<string> }>();
  /** The nodes whose ring packets this node is ignoring, as of the last call to `separationsChanged`. */
  #separations: ReadonlyMap<number, Separation> = new Map();

  constructor(nodeId: number, reachability: Reachability, environment: LogEnvironment) {
    this.#nodeId = nodeId;
    this.#reachability = reachability;
    this.#environment = environment;
  }

  notListed(nodeId: number): void {
    this.#warn(
      `Node ${nodeId} cannot join: it is not in the nodelist of this node. Add node ${nodeId} to this node's nodelist and reload the configuration.`,
    );
  }

  /**
   * Logs a warning for each node that is in this node's node list, but that the join newly reports as missing from its
   * sender's node list. Call this method before `Reachability` records the join. Recording replaces the sender's
   * previous report, which is needed to tell which entries are new.
   */
  joinReceived({ systemFrom, unlisted }: Join, now: Situation): void {
    const { report } = this.#reachability.observe(systemFrom);
    for (const id of unlisted ?? [])
      if (report.get(id) !== "unlisted" && now.isListed(id))
        this.#warn(
          `Node ${id} cannot join: it is not in the nodelist of node ${systemFrom}. Add node ${id} to that nodelist and reload the configuration.`,
        );
  }

  /**
   * Logs that a one-way path works again, if the packet that `Reachability` has just recorded shows that the peer
   * receives this node's packets. Nothing is logged unless the warning about the path was logged too.
   */
  answered(nodeId: number, now: Situation): void {
    const warning = this.#warnings.get(nodeId);
    if (warning?.kind !== "oneWay" || this.#reachability.observe(nodeId).answeredMs < now.nowMs) return;
    this.#warnings.delete(nodeId);
    if (warning.isLogged) this.#environment.log("notice", repairedText(nodeId));
  }

  /**
   * Discards the warnings about the members of a new ring. `review` cannot be relied on for this, because it runs on
   * the hello timer, and that timer stops when no node is kept out any more.
   */
  installed(members: readonly number[]): void {
    for (const id of members) this.#warnings.delete(id);
  }

  /**
   * Logs each warning whose condition has now lasted for its delay. Call this method whenever the hello timer expires.
   */
  review(now: Situation): void {
    const nodeIds = new Set([...this.#reachability.hello(now).keys(), ...this.#warnings.keys()]);
    for (const id of nodeIds) {
      const warning = now.members.includes(id) ? null : this.#warningAbout(id, now);
      if (warning === null) {
        this.#warnings.delete(id);
        continue;
      }
      const known = this.#warnings.get(id);
      const current =
        known?.kind === warning.kind ? known : { kind: warning.kind, sinceMs: now.nowMs, isLogged: false };
      this.#warnings.set(id, current);
      if (current.isLogged || now.nowMs - current.sinceMs < warning.delayMs) continue;
      current.isLogged = true;
      this.#warn(warning.text);
    }
  }

  /**
   * Logs the beginning and the end of each quarantine and notifies the application, whether this node is in the
   * majority or is the node that is kept out. Call this method after each `Quarantine.decide`.
   * @param after the nodes that this node ignores as a result of that decision
   */
  separationsChanged(after: ReadonlyMap<number, Separation>, now: Situation): void {
    const current = new Map(quarantineReports(after, now.quarantineMs).map((one) => [subjectOf(one), one]));
    for (const [subject, { report }] of this.#quarantines) {
      if (current.has(subject) || !isOver(report, now)) continue;
      this.#quarantines.delete(subject);
      this.#announce({ ...report, event: "ended" });
    }
    for (const [subject, report] of current) {
      const harms = this.#quarantines.get(subject)?.harms ?? new Set();
      if (!harms.has(report.harm)) this.#announce({ ...report, event: "began" });
      this.#quarantines.set(subject, { report, harms: harms.add(report.harm) });
    }
    this.#separations = after;
  }

  #announce(event: QuarantineEvent): void {
    const text = describeQuarantine(event).replace(/^./, (first) => first.toUpperCase());
    this.#environment.log(event.event === "began" ? "warning" : "notice", text);
    this.#environment.quarantineChanged?.(event);
  }

  #warningAbout(id: number, now: Situation): Warning | null {
    const peer = this.#reachability.observe(id);
    if (!peer.isHeard(now)) return null;
    // A node that is ignored on purpose looks like a node behind a firewall, so a warning would be misleading.
    if (now.quarantineMs !== NO_QUARANTINE && this.#separations.has(id)) return null;
    // A path that has just been repaired looks one-way until the peer's first answer arrives, so delay the warning.
    const delayMs = now.lifetimeMs / 2;
    if (this.#isOneWay(id)) {
      const refusal = sendRefusalText(id, this.#environment.sendError?.(id));
      if (refusal !== null) return { kind: "oneWay", text: refusal, delayMs };
      const number = this.#environment.portOf?.(id);
      const port = number === undefined ? "its UDP port" : `UDP port ${number}`;
      const pathAdvice = this.#isUnheard(now) ? UNHEARD_ADVICE : `Check that ${port} is open there.`;
      const advice = now.isOverloaded ? OVERLOAD_ADVICE : pathAdvice;
      const text = oneWayText(id, advice);
      const doubt = ` Node ${id} runs C Corosync, which does not report why it excludes a node, so node ${id} may instead be cut off from another member.`;
      return { kind: "oneWay", text: peer.kind === "c" ? text + doubt : text, delayMs };
    }
    if (this.#reachability.whyKeptOut(id, now) === "leftToC") {
      const others = now.members.filter((member) => this.#reachability.observe(member).kind === "c");
      const named = `${others.length === 1 ? "node" : "nodes"} ${others.join(", ")}`;
      const text = `Node ${id} reaches this node but not ${named}. Check that node ${id} is in the nodelist of ${others.length === 1 ? named : "each of those nodes"}.`;
      return { kind: "leftToC", text, delayMs: now.lifetimeMs };
    }
    if (this.#reachability.isOnProbation(id, now)) {
      const text = `Node ${id} is back, but is losing packets. The node will be admitted to the ring when it answers reliably. Check its network connection.`;
      return { kind: "probation", text, delayMs: now.lifetimeMs };
    }
    if (peer.report.get(this.#nodeId) !== "refused") return null;
    const advice = now.isOverloaded
      ? OVERLOAD_ADVICE
      : "Check the network paths to all members of that ring, and that each member has this node in its nodelist.";
    const text = `Node ${id} is keeping this node out of its ring, because a member of that ring cannot reach this node reliably. ${advice}`;
    return { kind: "refused", text, delayMs: now.lifetimeMs };
  }

  #isOneWay(id: number): boolean {
    const { state, report } = this.#reachability.observe(id);
    return state.name === "oneWay" || report.get(this.#nodeId) === "unheard";
  }

  /**
   * Returns true if this node is alone in its ring and receives packets from at least two peers, but none of those
   * peers receives this node's packets. The fault is then probably on this host.
   */
  #isUnheard(now: Situation): boolean {
    const heard = now.peers.filter((id) => this.#reachability.observe(id).isHeard(now));
    return now.members.length === 1 && heard.length > 1 && heard.every((id) => this.#isOneWay(id));
  }

  #warn(text: string): void {
    this.#environment.log("warning", text);
  }
}

function subjectOf({ kind, nodeIds }: QuarantineReport): string {
  return kind === "quarantined" ? `node ${nodeIds[0]}` : kind;
}

/**
 * Returns true if a quarantine has really ended, given that this node no longer ignores the nodes in `report`.
 *
 * The end of ignoring is not always the end of the quarantine. A quarantined node stops ignoring the majority whenever
 * it hears nothing from the majority for a while. After a quarantine for a partition, the ordinary rules for broken
 * paths continue to keep the node out. In such cases, only a new ring shows that the quarantine is over.
 */
function isOver(report: QuarantineReport, now: Situation): boolean {
  if (report.kind === "alone") return true;
  if (report.nodeIds.some((id) => now.members.includes(id) || !now.peers.includes(id))) return true;
  return report.kind === "quarantined"
    ? quarantinedUntil(report) === "stable"
    : isMajority(now.members.length, now);
}

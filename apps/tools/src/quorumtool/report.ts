import type { QuarantineReport, VoteInformation } from "@corosync/client";
import { deviceStateText, voteFlagNames } from "@corosync/client/internal";
import { describeQuarantine } from "@corosync/virtual-synchrony/internal";
import { extraInformationText } from "./extra-information.ts";
import type { QuorumtoolOptions } from "./options.ts";

/** A member as the tool lists it. */
export interface ReportedNode {
  readonly nodeId: number;
  /** The name or the addresses, depending on the options. It is empty if they are unknown. */
  readonly name: string;
  /** Null without votequorum. */
  readonly votes: VoteInformation | null;
  /** The bytes that the node's quorum device has published, or null. */
  readonly extraInformation: Uint8Array | null;
}

/** The contents of the tool's output. */
export interface QuorumReport {
  readonly date: Date;
  /** Null when quorum is not configured. */
  readonly provider: string | null;
  readonly quorate: boolean;
  readonly ringId: { readonly representative: number; readonly sequence: number };
  readonly ownNodeId: number;
  /** The local node's vote information, or null without votequorum. */
  readonly own: VoteInformation | null;
  /** The members, in the order that the quorum service reports them. */
  readonly nodes: readonly ReportedNode[];
  /** Absent if there are none. */
  readonly quarantines?: readonly QuarantineReport[];
}

const WIDTH = 10;
const DAYS = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"];
const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/** The whole status, as `-s` prints it. */
export function statusText(report: QuorumReport, options: QuorumtoolOptions): string {
  const { date, provider, quorate, ringId, ownNodeId, own, nodes, quarantines = [] } = report;
  const lines = [
    "Quorum information",
    "------------------",
    `Date:             ${ctime(date)}`,
    `Quorum provider:  ${provider ?? "Not configured"}`,
    `Nodes:            ${nodes.length}`,
    `Node ID:          ${nodeIdText(own === null ? 0 : ownNodeId, options)}`, // as C prints it
    `Ring ID:          ${own === null ? ringId.sequence.toString(16) : ringIdText(ringId)}`,
    `Quorate:          ${quorate ? "Yes" : "No"}`,
    // pcs skips unknown fields here, but takes all lines at the end for members, and any on stderr for a failure.
    ...quarantines.map((one) => `Quarantine:       ${describeQuarantine(one)}`),
  ];
  if (own === null) return `${lines.join("\n")}\n`;
  lines.push(
    "",
    "Votequorum information",
    "----------------------",
    `Expected votes:   ${own.expectedVotes}`,
    `Highest expected: ${own.highestExpected}`,
    `Total votes:      ${own.totalVotes}`,
    `Quorum:           ${own.quorum} ${own.quorate ? " " : "Activity blocked"}`,
    `Flags:            ${voteFlagNames(own)
      .map((flag) => `${flag} `)
      .join("")}`,
  );
  return `${lines.join("\n")}\n${membershipText(report, options)}`;
}

/** The members, as `-l` prints them. */
export function membershipText(report: QuorumReport, options: QuorumtoolOptions): string {
  const { own } = report;
  const nodes = sorted(report.nodes, options);
  const someDevice = nodes.some(({ votes }) => votes?.device.registered === true);
  const deviceColumn = someDevice || options.machineReadable;
  const head =
    own === null ? ["Nodeid"] : deviceColumn ? ["Nodeid", "Votes", "Qdevice"] : ["Nodeid", "Votes"];
  const lines = ["", "Membership information", "----------------------", row(head, "Name")];
  for (const { nodeId, name, votes, extraInformation } of nodes) {
    const cells = [nodeIdText(nodeId, options)];
    if (votes !== null) cells.push(String(votes.votes));
    if (votes !== null && deviceColumn) cells.push(deviceStateText(votes.device));
    const label = extraInformation === null ? name : `${name} [${extraInformationText(extraInformation)}]`;
    lines.push(row(cells, nodeId === own?.nodeId ? `${label} (local)` : label));
  }
  const device = nodes[0]?.votes?.device;
  if (someDevice && device !== undefined) {
    const casts = own?.device.castsVote === true;
    const cells = [nodeIdText(0, options), String(casts ? device.votes : 0)];
    const label = casts ? device.name : `${device.name} (votes ${device.votes})`;
    lines.push(row(cells, `           ${label}`));
  }
  return `${lines.join("\n")}\n`;
}

/** Formats the status as one line of JSON. */
export function statusJson(report: QuorumReport, options: QuorumtoolOptions): string {
  const { date, provider, quorate, ringId, ownNodeId, own } = report;
  return JSON.stringify({
    date: date.toISOString(),
    provider,
    quorate,
    nodeId: ownNodeId,
    ringId: ringIdText(ringId),
    votequorum:
      own === null
        ? null
        : {
            expectedVotes: own.expectedVotes,
            highestExpected: own.highestExpected,
            totalVotes: own.totalVotes,
            quorum: own.quorum,
            flags: voteFlagNames(own),
            device: !own.device.registered
              ? null
              : { name: own.device.name, votes: own.device.votes, castsVote: own.device.castsVote },
          },
    members: memberValues(report, options),
    quarantines: report.quarantines,
  });
}

/** Formats the members as one line of JSON. */
export function membershipJson(report: QuorumReport, options: QuorumtoolOptions): string {
  return JSON.stringify({ members: memberValues(report, options) });
}

function memberValues({ nodes, ownNodeId }: QuorumReport, options: QuorumtoolOptions) {
  return sorted(nodes, options).map(({ nodeId, name, votes, extraInformation }) => ({
    nodeId,
    name,
    local: nodeId === ownNodeId,
    votes: votes?.votes ?? null,
    device:
      votes?.device.registered === true
        ? {
            alive: votes.device.alive,
            castsVote: votes.device.castsVote,
            masterWins: votes.device.masterWins,
            extraInformation: extraInformation?.toHex(),
          }
        : null,
  }));
}

/** Formats a line of a table: cells that are aligned to the right, and a last one of any length. */
export function row(cells: readonly string[], last: string): string {
  return [...cells.map((cell) => cell.padStart(WIDTH)), last].join(" ");
}

/** Formats a ring id with both parts in hexadecimal, like CS_PRI_RING_ID in corotypes.h. */
export function ringIdText({ representative, sequence }: QuorumReport["ringId"]): string {
  return `${representative.toString(16)}.${sequence.toString(16)}`;
}

function nodeIdText(nodeId: number, { hexadecimal }: QuorumtoolOptions): string {
  return hexadecimal ? `0x${nodeId.toString(16).padStart(8, "0")}` : String(nodeId);
}

/** Node ids are compared as signed numbers and names byte by byte, as C does. */
function sorted(nodes: readonly ReportedNode[], { order }: QuorumtoolOptions): readonly ReportedNode[] {
  if (order === "nodeId") return [...nodes].sort((a, b) => (a.nodeId | 0) - (b.nodeId | 0));
  if (order === "name")
    return [...nodes].sort((a, b) => Buffer.compare(Buffer.from(a.name), Buffer.from(b.name)));
  return nodes;
}

/** Formats a time like C's ctime, without the newline. */
function ctime(date: Date): string {
  const two = (number: number) => String(number).padStart(2, "0");
  const day = String(date.getDate()).padStart(2, " ");
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(":");
  return `${DAYS[date.getDay()]} ${MONTHS[date.getMonth()]} ${day} ${time} ${date.getFullYear()}`;
}

/** Short ways to write the values of the protocol. Member "a" runs on node 1, "b" on node 2, and so on. */
import { type Application, Copy } from "../../src/protocol/copy.ts";
import type { Report } from "../../src/protocol/election.ts";
import type { GroupMember } from "../../src/protocol/host.ts";
import type { CommandsEntry, Entry, TermEntry } from "../../src/protocol/log.ts";
import { type Outcome, Proposals } from "../../src/protocol/proposals.ts";
import type { Voters, Votes } from "../../src/protocol/voters.ts";

/** The session of the member under test. */
export const OWN = 1;
export const VIOLATION = "invariant violated";

const nodeOf = (id: string) => id.charCodeAt(0) - 96;

/** The member that holds the vote of each node, by node id. */
export type Holders = Readonly<Record<number, string>>;
export const NOBODY = "";
export const ABC: Holders = { 1: "a", 2: "b", 3: "c" };

/** @param previous the former holders, during a joint consensus */
export function voters(current: Holders, previous?: Holders): Voters {
  const votes = (holders: Holders): Votes => Object.entries(holders).map(([node, id]) => [Number(node), id]);
  return { current: votes(current), previous: previous === undefined ? null : votes(previous) };
}

export function term(number: number, changes: Partial<TermEntry> = {}): TermEntry {
  const rest = {
    epoch: 7,
    origin: 7,
    mode: "disk",
    voters: voters(ABC),
    limitBytes: 1000,
    format: 1,
    timeMs: 0,
  } as const;
  return { kind: "term", term: number, id: 100 + number, ...rest, ...changes };
}

/** An entry of another member, whose one command is its sequence number. */
export function write(sequence: number, changes: Partial<CommandsEntry> = {}): CommandsEntry {
  const command = Buffer.from(`${sequence}`);
  const body = Buffer.of(command.length, 0, 0, 0, ...command);
  return { kind: "commands", session: 2, sequence, timeMs: 0, writes: 1, body, ...changes };
}

export function report(id: string, changes: Partial<Report> = {}): Report {
  const nodeId = changes.nodeId ?? nodeOf(id);
  return {
    kind: "status",
    view: "view",
    id,
    nodeId,
    session: nodeOf(id),
    nonce: 1000 + nodeOf(id),
    limitBytes: 1000,
    formats: { oldest: 1, newest: 1 },
    mode: "disk",
    isLeaving: false,
    nodes: [1, 2, 3],
    followsNodes: true,
    mayCreate: true,
    promised: 0,
    knowsOfState: false,
    timeMs: 0,
    hasSharedTime: false,
    lastTerm: null,
    isEstablished: false,
    hasServed: false,
    hasWrites: false,
    lastIndex: 0,
    digests: [0],
    ...changes,
  };
}

export function member(id: string, matchIndex = 0, changes: Partial<Report> = {}): GroupMember {
  const status = report(id, changes);
  const { nodeId } = status;
  return { nodeId, pid: nodeOf(id), status, lastStatus: status, matchIndex, heardMs: 0, transfer: 0 };
}

export function proposal(command: string, isWrite = true) {
  const outcomes: Outcome[] = [];
  const settle = (outcome: Outcome) => void outcomes.push(outcome);
  return { command: Buffer.from(command), isWrite, outcomes, settle };
}

/** The commands so far. Its snapshot has a chunk for each, after one that makes sure that there is a chunk. */
export class Texts implements Application {
  items: string[] = [];

  apply(command: Buffer, timeMs: number, limitBytes: number): unknown {
    this.items.push(`${command}`);
    return { length: this.items.length, timeMs, limitBytes };
  }

  *snapshot(): Generator<Buffer> {
    yield Buffer.from("texts");
    for (const item of this.items) yield Buffer.from(item);
  }

  openSnapshot() {
    const chunks: string[] = [];
    const install = () => {
      this.items = chunks.slice(1);
    };
    return { add: (chunk: Buffer) => void chunks.push(`${chunk}`), install };
  }
}

/** A copy with these entries, of which the first `applied` are committed and applied. */
export function copyOf(entries: readonly Entry[] = [], applied = 0, keptBytes = 2 ** 20) {
  const copy = new Copy(new Texts(), keptBytes, OWN, new Proposals());
  for (const entry of entries) copy.log.append(entry);
  copy.log.commitTo(applied);
  copy.applyCommitted(Number.POSITIVE_INFINITY);
  return copy as Copy & { readonly application: Texts };
}

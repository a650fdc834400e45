import type { SyncStart } from "@corosync/engine";
import type { RingMessage } from "@corosync/engine/testing";
import { protocol } from "@corosync/votequorum/internal";
import type { QuorumKeys } from "./vote-node.ts";

const { NODE_FLAG: FLAG, RECONFIGURE, RING_FN } = protocol;
const POLLED = FLAG.deviceAlive | FLAG.deviceCastsVote;
const MASTER = FLAG.deviceMasterWins | FLAG.deviceCastsVote;

/** A corosync.conf: the votes of the nodelist by node id, and the quorum section. */
export interface VoteFile {
  readonly votes: ReadonlyMap<number, number>;
  readonly quorum: QuorumKeys;
}

const sum = (numbers: readonly number[]) => numbers.reduce((total, one) => total + one, 0);

/**
 * A node of corosync 3.1.7, written from spec services-quorum-cmap-cfg 3.3 to 3.11. It shares
 * only the layouts of messages with the engine, so that it stays the same when the engine changes.
 */
export class CNode {
  readonly sent: RingMessage[] = [];
  /** What clients were told, in order. */
  readonly reports: boolean[] = [];
  readonly #us = { votes: 1, expected: 0, flags: FLAG.first as number, isMember: true };
  readonly #nodes;
  #keys: QuorumKeys = {};
  #rings: { now: readonly number[]; before: readonly number[] } = { now: [], before: [] };
  #lastEnough: number[] = [];
  #quorum = 0;
  #barrier = 0;
  #tracked = 0;
  #quorate = false;
  #waiting = false;
  #breaksTies = false;
  #synchronizing = false;
  #isWindowOpen = false;
  #masterWins = false;

  /** @param restates whether a reload announces unchanged expected votes too, which our nodes do on purpose */
  constructor(
    readonly nodeId: number,
    file: VoteFile,
    readonly restates: boolean,
  ) {
    this.#nodes = new Map([[nodeId, this.#us]]);
    this.#read(file);
    this.#wait(this.#waitsForAll);
    this.#recalculate();
    this.#introduce();
  }

  get figures() {
    return { expectedVotes: this.#us.expected, quorum: this.#quorum };
  }

  readonly sync = {
    init: ({ members }: SyncStart) => {
      this.#synchronizing = true;
      if (members.length > 1) this.#flag(FLAG.first, false);
      const left = this.#rings.now.filter((id) => !members.includes(id));
      for (const id of left) this.#nodes.get(id)!.isMember = false;
      const hasLowest = this.#breaksTies && this.#memberIds.includes(Math.min(...this.#lastEnough));
      if (
        (members.length >= this.#quorum && left.length > 0) ||
        (members.length <= this.#quorum && hasLowest)
      )
        this.#isWindowOpen = this.#isOn("last_man_standing");
      this.#rings = { now: members, before: this.#rings.now };
    },
    process: () => this.#introduce(),
    activate: () => {
      this.#recalculate();
      this.reports.push(this.#quorate);
      this.#synchronizing = false;
    },
    abort: () => undefined,
  };

  deliver(sender: number, { fn, bytes }: RingMessage): void {
    if (fn === RING_FN.reconfigure) {
      const { parameter, value } = protocol.reconfigure.decode(bytes);
      if (parameter === RECONFIGURE.cancelWaitForAll) this.#wait(false);
      else {
        for (const member of this.#members) member.expected = value;
        this.#barrier = value;
        this.#us.expected = Math.max(value, this.#tracked);
      }
      this.#recalculate(parameter === RECONFIGURE.expectedVotes);
      return;
    }
    if (fn !== RING_FN.nodeInfo) return;
    const { nodeId, votes, expectedVotes, flags } = protocol.nodeInfo.decode(bytes);
    if (nodeId !== sender) return;
    const has = (flag: number) => (flags & flag) !== 0;
    const before = JSON.stringify(this.#nodes.get(sender));
    const adopts = !this.#quorate && has(FLAG.quorate);
    if (adopts) this.#us.expected = expectedVotes;
    const expected = has(FLAG.quorate) || this.#tracks ? expectedVotes : this.#us.expected;
    const now = { votes, expected, flags, isMember: !has(FLAG.leaving) };
    this.#nodes.set(sender, Object.assign(this.#nodes.get(sender) ?? {}, now));
    if (sender === this.nodeId || has(FLAG.first) || before !== JSON.stringify(now))
      this.#recalculate(adopts || has(FLAG.leaving), has(FLAG.leaving));
    if ((this.#nodes.get(sender)!.flags & (FLAG.quorate | FLAG.waitForAllStatus)) === FLAG.quorate)
      this.#wait(false);
  }

  reload(file: VoteFile, restates = this.restates && !this.#tracks): void {
    const { expected } = this.#us;
    this.#read(file);
    this.#introduce();
    if (this.#us.expected !== expected || restates)
      this.#reconfigure(RECONFIGURE.expectedVotes, this.#us.expected);
  }

  /** @param votes the votes that are present, which is never refused */
  setExpected(votes: number): void {
    for (const member of this.#members) member.expected = votes;
    this.#reconfigure(RECONFIGURE.expectedVotes, votes);
  }

  cancelWait(file: VoteFile): void {
    this.reload(file, false);
    this.#reconfigure(RECONFIGURE.cancelWaitForAll, 0);
  }

  registerDevice(): void {
    this.#announce(FLAG.deviceRegistered, FLAG.deviceRegistered);
  }

  poll(castsVote: boolean): void {
    this.#announce(POLLED, castsVote ? POLLED : FLAG.deviceAlive);
  }

  allowMasterWins(): void {
    this.#masterWins = true;
    this.#announce(FLAG.deviceMasterWins, FLAG.deviceMasterWins);
  }

  /** Sets the flags in `mask`, and tells the others if they change. */
  #announce(mask: number, flags: number): void {
    if ((this.#us.flags & mask) === flags) return;
    this.#us.flags = (this.#us.flags & ~mask) | flags;
    this.#introduce();
  }

  expireTimers(): void {
    this.#announce(POLLED, 0);
    if (this.#isWindowOpen && this.#quorate) this.#recalculate(true, true);
    this.#isWindowOpen = false;
  }

  stop(): void {
    if (!this.#isOn("allow_downscale")) return;
    this.#flag(FLAG.leaving, true);
    this.#introduce();
  }

  #read({ votes, quorum }: VoteFile): void {
    this.#keys = quorum;
    const all = sum([...votes.values()]);
    this.#breaksTies = this.#isOn("auto_tie_breaker") && (all % 2 === 0 || this.#waitsForAll);
    this.#us.votes = votes.get(this.nodeId)!;
    this.#us.expected = this.#tracked || all;
    this.#barrier = this.#us.expected;
  }

  #recalculate(mayDecrease = false, byNodes = false): void {
    const [us, members] = [this.#us, this.#members];
    const present = sum(members.map(({ votes }) => votes));
    const deviceVotes = Number(this.#keys["device.votes"] ?? 0);
    const total = present + (us.flags & FLAG.deviceCastsVote ? deviceVotes : 0);
    us.expected = Math.max(us.expected, present + deviceVotes);
    if (this.#tracks) this.#tracked = Math.max(this.#tracked, us.expected);
    if (byNodes) for (const member of members) member.expected = members.length;
    const least = byNodes && this.#isOn("allow_downscale") ? this.#barrier : 0;
    const highest = Math.max(least, total, ...members.map(({ expected }) => expected));
    this.#quorum = Math.max((highest >> 1) + 1, mayDecrease ? 0 : this.#quorum);
    if (this.#isOn("two_node") && members.length <= 2) this.#quorum = 1;
    if (this.#waiting && total !== us.expected) return;
    if (total >= this.#quorum) this.#lastEnough = this.#memberIds;
    const hasMaster = this.#masterWins && members.some(({ flags }) => (flags & MASTER) === MASTER);
    const quorate = total >= this.#quorum || hasMaster || (total === us.expected >> 1 && this.#winsTie);
    if (quorate !== this.#quorate && !this.#synchronizing && this.#rings.now.length > 0)
      this.reports.push(quorate);
    this.#quorate = quorate;
    this.#flag(FLAG.quorate, quorate);
    this.#wait(this.#waitsForAll && !quorate);
  }

  get #winsTie(): boolean {
    const { now, before } = this.#rings;
    if (!this.#breaksTies || before.length - now.length >= this.#quorum) return false;
    const rule = String(this.#keys["auto_tie_breaker_node"] ?? "lowest");
    if (rule === "lowest") return this.#memberIds.includes(Math.min(...this.#lastEnough));
    if (rule === "highest") return this.#memberIds.includes(Math.max(...this.#lastEnough));
    const ids = rule.split(" ").map(Number);
    return now.includes(ids.find((id) => now.includes(id) || before.includes(id)) ?? 0);
  }

  get #memberIds(): number[] {
    return [...this.#nodes].flatMap(([id, { isMember }]) => (isMember ? id : []));
  }

  get #members() {
    return [...this.#nodes.values()].filter(({ isMember }) => isMember);
  }

  get #waitsForAll(): boolean {
    return (this.#keys["wait_for_all"] ?? this.#keys["two_node"]) === 1;
  }

  get #tracks(): boolean {
    return this.#isOn("expected_votes_tracking") || this.#isOn("allow_downscale");
  }

  #isOn(key: string): boolean {
    return this.#keys[key] === 1;
  }

  #wait(waiting: boolean): void {
    this.#waiting = waiting;
    this.#flag(FLAG.waitForAllStatus, waiting);
  }

  #flag(flag: number, on: boolean): void {
    this.#us.flags = on ? this.#us.flags | flag : this.#us.flags & ~flag;
  }

  #introduce(): void {
    const info = { ...this.#us, nodeId: this.nodeId, expectedVotes: this.#us.expected };
    this.sent.push({ fn: RING_FN.nodeInfo, bytes: protocol.nodeInfo.encode(info) });
  }

  #reconfigure(parameter: number, value: number): void {
    const bytes = protocol.reconfigure.encode({ nodeId: this.nodeId, parameter, value });
    this.sent.push({ fn: RING_FN.reconfigure, bytes });
  }
}

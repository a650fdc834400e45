import assert from "node:assert/strict";
import type { TestClient, TestNode } from "@corosync/engine/testing";
import { CS_OK } from "@corosync/ipc/internal";
import { LOSS_NOTICE } from "../src/plan/round-facts.ts";
import { compareEpochs, type Epoch } from "../src/protocol/messages.ts";
import { ignoringCallers, JournalRing, journal } from "./journal-ring.ts";
import { force, LONGEST_DELAY_MS, movedDisk, sendLine } from "./recovery-steps.ts";
import { TestDisk } from "./test-disk.ts";

const NODES = [1, 2, 3];
const PARTITIONS = ["123", "1|23", "2|13", "3|12", "1|2|3"];
/** The longest time that a clean stop takes, and the time after which a node gives up on a stalled disk. */
const DISK_TIMEOUT_MS = 15_000;
const RESTART_DELAY_MS = 250;
/**
 * The fields that are constant here, or that decide nothing but the outcome of open calls and the text of reports. The
 * lines that a copy holds stand for its progress.
 */
const IGNORED_FIELDS = [
  ...["release", "voters", "voterLists", "clusterId", "randomId"],
  ...["nowMs", "timeMs", "timeOfDayMs", "lastCommands", "text", "baseId", "applied"],
];
/** The fields that have no effect with `requireQuorum`. */
const MERGE_FIELDS = ["history", "quorateSequence", "isRestored", "hasCallers", "members"];

const merging = journal({
  merge: (parts) => ({ lines: [...new Set(parts.flatMap(({ state }) => state.lines))] }),
});
/** The services on which sequences are run. */
export const SEQUENCE_SERVICES = [
  { kind: "with", service: journal() },
  { kind: "without", service: ignoringCallers(merging) },
];

/** Returns the disk of a host that has been this node in a cluster with another identity. */
function movedHostDisk(nodeId: number): TestDisk {
  const disk = new TestDisk();
  const { inspect } = movedDisk(nodeId)();
  const own = disk.files.inspect;
  disk.files.inspect = () => ({ ...inspect(), ...own() });
  return disk;
}

/** One sequence of steps on three nodes, and what their callers have been told. */
export class SequenceRun {
  readonly #ring: JournalRing;
  readonly #requiresQuorum: boolean;
  /** The last incarnation of each node, whether or not it runs. */
  readonly #nodes: Map<number, TestNode>;
  /** A copy of each disk from the time when its node first went down. */
  readonly #backups = new Map<number, TestDisk>();
  readonly #openCalls = new Map<string, TestClient>();
  #acknowledged: string[] = [];
  /** The nodes on which a command is running that will exceed its time limit after the next step. */
  #looping: number[] = [];
  #partition = "123";
  #commandCount = 0;
  /** Whether a start was forced. Only then may a loss be reported. */
  #mayReportLoss = false;
  /** The node whose disk has been replaced. If a majority loses its disks, a loss cannot be detected. */
  #replacedNodeId: number | null = null;

  constructor(service: JournalRing["service"]) {
    this.#ring = JournalRing.formed(service);
    this.#requiresQuorum = service.definition.requireQuorum === true;
    this.#nodes = new Map(this.#ring.nodes);
  }

  /** The steps that are possible now, by name. */
  steps(): Map<string, () => unknown> {
    const steps = new Map<string, () => unknown>();
    for (const id of NODES) {
      if (!this.#ring.nodes.has(id)) {
        steps.set(`start ${id}`, () => this.#start(id));
        continue;
      }
      steps.set(`stop ${id}`, () => this.#stop(id, true));
      steps.set(`crash ${id}`, () => this.#crash(id));
      if (this.#ring.disk(id).isStalled) steps.set(`resume disk ${id}`, () => this.#resumeDisk(id));
      else steps.set(`stall disk ${id}`, () => this.#ring.disk(id).stall());
      if (!this.#serves(id)) continue;
      steps.set(`command on ${id}`, () => this.#command(id));
      // Without `requireQuorum`, no answer depends on another node, so an unheard stop is like any other stop.
      if (this.#requiresQuorum) steps.set(`stop ${id} unheard`, () => this.#stop(id, false));
      if (this.#looping.length > 0) continue;
      const { members } = this.#ring.ringOf(id);
      const others = members.filter((other) => other !== id);
      steps.set("hang all", () => this.#hang(id, members));
      if (others.length === 0) continue;
      if (this.#requiresQuorum) steps.set(`hang all but ${id}`, () => this.#hang(id, others));
      steps.set(`hang ${id}`, () => this.#hang(others[0]!, [id]));
    }
    steps.set("power cut", () => this.#powerCut());
    if (this.#hasStalledDisk) steps.set("wait", () => this.#ring.pass(DISK_TIMEOUT_MS));
    for (const sides of PARTITIONS)
      if (sides !== this.#partition) steps.set(`partition ${sides}`, () => this.#formRings(sides));
    return steps;
  }

  /** The possible steps that replace a disk or force a start. They are too many for a search of all sequences. */
  administrativeSteps(): Map<string, () => unknown> {
    const steps = new Map<string, () => unknown>();
    for (const id of NODES) {
      if (this.#ring.nodes.has(id)) {
        if (this.#advisesForce(id)) steps.set(`force ${id}`, () => this.#force(id));
      } else if ((this.#replacedNodeId ?? id) === id) {
        steps.set(`lose disk ${id}`, () => this.#replaceDisk(id, new TestDisk()));
        steps.set(`move in ${id}`, () => this.#replaceDisk(id, movedHostDisk(id)));
        steps.set(`restore ${id}`, () => this.#replaceDisk(id, this.#backups.get(id)!.backUp()));
      }
    }
    return steps;
  }

  /** @throws AssertionError if a node then serves without an acknowledged command */
  async take(step: string): Promise<void> {
    const action = this.steps().get(step) ?? this.administrativeSteps().get(step);
    await this.#run(action ?? assert.fail(`${step} is not possible`));
  }

  /** Starts and connects all nodes. @throws AssertionError unless all then serve, with all acknowledged commands */
  async finish(): Promise<void> {
    await this.#run(() => this.#formRings("123"));
    for (const id of NODES) if (!this.#ring.nodes.has(id)) await this.take(`start ${id}`);
    await this.#run(() => {
      for (const id of NODES) this.#resumeDisk(id);
    });
    for (const id of NODES) {
      assert.ok(this.#serves(id), `node ${id} does not serve: ${this.#ring.status(id, "reason")}`);
      this.#checkLines(id);
    }
  }

  /**
   * Describes all that decides the future of the run, with epochs and lines renamed so that equal situations give equal
   * texts. It spoils the run, because it makes the nodes announce their copies. Returns null while a command is
   * running or a disk is stalled.
   */
  situation(): string | null {
    if (this.#looping.length > 0 || this.#hasStalledDisk) return null;
    const ring = this.#ring;
    const running = NODES.filter((id) => ring.nodes.has(id));
    const states = running.map((id) => ring.status(id, "state"));
    for (const id of NODES) if (!running.includes(id)) this.#boot(id);
    const lines = NODES.map((id) => ring.linesOf(id));
    const holders = (line: string) => lines.map((held) => Number(held.includes(line))).join("");
    const calls = [this.#acknowledged, [...this.#openCalls.keys()]].map((list) =>
      [...new Set(list.map(holders))].sort(),
    );
    for (const id of NODES) ring.stall(id, "prepare");
    ring.form(...NODES);
    const announced = ring
      .messages(1, "announcement")
      .sort((a, b) => a.sender - b.sender)
      .map(({ message }) => message);
    const ignored = this.#requiresQuorum ? [...IGNORED_FIELDS, ...MERGE_FIELDS] : IGNORED_FIELDS;
    const epochs = new Map<string, Epoch>();
    const text = JSON.stringify(announced, (key, value) => {
      if (key === "epoch") epochs.set(value.id, value);
      if (ignored.includes(key)) return undefined;
      return key === "epoch" ? value.id : value;
    });
    const ids = [...epochs.values()].sort(compareEpochs).map(({ id }) => id);
    const renamed = text.replace(
      /\d+\.\d+\.\d+\.\d+/g,
      (id) => `${ids.includes(id) ? ids.indexOf(id) : ids.push(id) - 1}`,
    );
    return JSON.stringify([running, states, this.#partition, calls]) + renamed;
  }

  get #hasStalledDisk(): boolean {
    return NODES.some((id) => this.#ring.disk(id).isStalled);
  }

  async #run(action: () => unknown): Promise<void> {
    const looping = this.#looping.splice(0);
    await action();
    this.#exceedTimeLimit(looping.filter((id) => this.#ring.nodes.has(id)));
    this.#ring.settle();
    for (const [line, client] of this.#openCalls) {
      if (client.responses.length === 0) continue;
      if (client.error() === CS_OK) this.#acknowledge(line);
      this.#openCalls.delete(line);
    }
    for (const [id, { log }] of this.#nodes) {
      const report = log.splice(0).find((line) => line.includes(LOSS_NOTICE));
      if (report === undefined) continue;
      assert.ok(this.#mayReportLoss, `no start was forced, but node ${id} reports: ${report}`);
      // A report excuses only what is missing now.
      this.#acknowledged = this.#acknowledged.filter((line) => this.#ring.linesOf(id).includes(line));
    }
    if (!this.#requiresQuorum) return;
    for (const id of NODES) if (this.#serves(id) && !this.#looping.includes(id)) this.#checkLines(id);
  }

  #acknowledge(line: string): void {
    this.#acknowledged.push(line);
    // Other disks finish their writes at once. After a forced start, fewer disks than a majority may be enough.
    if (!this.#hasStalledDisk || this.#mayReportLoss) return;
    const disks = NODES.filter((id) => this.#linesOnDisk(id).includes(line));
    const isEnough = disks.length >= (this.#requiresQuorum ? 2 : 1);
    assert.ok(isEnough, `${line} is acknowledged, but is only on the disks [${disks}]`);
  }

  #checkLines(id: number): void {
    const missing = this.#acknowledged.filter((line) => !this.#ring.linesOf(id).includes(line));
    assert.ok(missing.length === 0, `node ${id} has lost ${missing} without a report`);
  }

  #serves(id: number): boolean {
    return this.#ring.nodes.has(id) && this.#ring.status(id, "state") === "serving";
  }

  #command(id: number, line = `<${++this.#commandCount}>`): void {
    this.#openCalls.set(line, sendLine(this.#ring, id, line));
    this.#ring.settle();
  }

  #hang(caller: number, nodeIds: readonly number[]): void {
    for (const id of nodeIds) this.#ring.stall(id, "command");
    this.#looping.push(...nodeIds);
    this.#command(caller);
  }

  /** Kills the processes in which a command is still running, and lets their nodes restart them. */
  #exceedTimeLimit(nodeIds: readonly number[]): void {
    const ring = this.#ring;
    // Only the running command hangs. A node may get the same command later, from a node that has completed it.
    const hanging = new Set(nodeIds.filter((id) => ring.isStalled(id)));
    ring.hangs = (id, { type }) => type === "command" && hanging.delete(id);
    for (const id of nodeIds) ring.resume(id);
    if (nodeIds.length > 0) ring.pass(RESTART_DELAY_MS);
  }

  #resumeDisk(id: number): void {
    const ring = this.#ring;
    ring.disk(id).resume();
    ring.settle();
    if (ring.status(id, "state") === "stopped") ring.pass(LONGEST_DELAY_MS);
  }

  /** @param isHeard false if the ring does not order the node's withdrawal, and the other nodes then run a command */
  async #stop(id: number, isHeard: boolean): Promise<void> {
    const [ring, node] = [this.#ring, this.#ring.node(id)];
    if (!isHeard) node.room = 0;
    const stopped = node.engines[0]!.prepareStop!();
    ring.settle();
    ring.resume(id);
    node.pass(DISK_TIMEOUT_MS);
    await stopped;
    node.engines[0]!.stop!();
    ring.settle();
    const other = NODES.find((each) => this.#serves(each));
    if (!isHeard && other !== undefined) this.#command(other);
    this.#crash(id);
  }

  #crash(id: number): void {
    this.#switchOff(id);
    this.#formRings(this.#partition);
  }

  /** Crashes all nodes at the same time, and starts them again. */
  #powerCut(): void {
    for (const id of NODES) this.#switchOff(id);
    for (const id of NODES) this.#boot(id);
    this.#formRings(this.#partition);
  }

  #switchOff(id: number): void {
    const disk = this.#ring.disk(id);
    this.#ring.remove(id);
    disk.dropWrites();
    disk.resume();
    if (!this.#backups.has(id)) this.#backups.set(id, disk.backUp());
  }

  #advisesForce(id: number): boolean {
    return (["reason", "problem"] as const).some((key) =>
      this.#ring.status(id, key)?.includes("corosync-service force"),
    );
  }

  #force(id: number): void {
    this.#mayReportLoss = true;
    force(this.#ring, id);
  }

  /** Starts a stopped node with another disk. */
  #replaceDisk(id: number, disk: TestDisk): void {
    this.#replacedNodeId = id;
    // Without `requireQuorum`, a command may have been only on the disk that is replaced.
    if (!this.#requiresQuorum) {
      const stored = NODES.filter((other) => other !== id).flatMap((other) => this.#linesOnDisk(other));
      this.#acknowledged = this.#acknowledged.filter((line) => stored.includes(line));
    }
    this.#boot(id, disk);
    this.#formRings(this.#partition);
  }

  #linesOnDisk(id: number): unknown[] {
    if (this.#ring.disk(id).journal.bytes === null) return [];
    const reader = new JournalRing(this.#ring.service, []);
    reader.start(id, { disk: this.#ring.disk(id).backUp() });
    return reader.linesOf(id);
  }

  #start(id: number): void {
    this.#boot(id);
    this.#formRings(this.#partition);
  }

  #boot(id: number, disk = this.#ring.disk(id)): void {
    this.#ring.start(id, { disk });
    this.#nodes.set(id, this.#ring.node(id));
  }

  #formRings(partition: string): void {
    const ring = this.#ring;
    this.#partition = partition;
    const changed = partition
      .split("|")
      .map((side) => [...side].map(Number).filter((id) => ring.nodes.has(id)))
      .filter((members) => members.some((id) => `${ring.node(id).ring?.members}` !== `${members}`));
    for (const members of changed) ring.form(...members);
  }
}

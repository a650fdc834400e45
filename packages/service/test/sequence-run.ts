import assert from "node:assert/strict";
import { CS_OK } from "@corosync/ipc/internal";
import { encodeCall } from "../src/client/call-queue.ts";
import { compareEpochs, FORCE_PREFIX } from "../src/defined/plan.ts";
import { REQUEST } from "../src/defined/protocol.ts";
import { LOSS_NOTICE, memoryStorage, serialize } from "../src/internal.ts";
import { TestClient, type TestNode } from "../src/testing/index.ts";
import { ignoringCallers, JournalRing, journal } from "./journal-ring.ts";
import { force, movedDisk } from "./recovery-steps.ts";

const NODES = [1, 2, 3];
const PARTITIONS = ["123", "1|23", "2|13", "3|12", "1|2|3"];
const WITHDRAWAL_TIMEOUT_MS = 10_000;
/** The fields that are constant here, or that decide nothing but the outcome of open calls and the text of reports. */
const IGNORED_FIELDS = ["release", "voters", "voterLists", "nowMs", "lastCommands", "text"];
/** Those that have no effect with `requireQuorum`. */
const MERGE_FIELDS = ["history", "quorateSequence", "isRestored", "hasCallers"];
/** Those that have none either unless a copy is interrupted, because all others of an epoch are equal between steps. */
const PROGRESS_FIELDS = ["applied", "baseId", "members", "finalProgress"];

const merging = journal({
  merge: (parts) => ({ lines: [...new Set(parts.flatMap(({ state }) => state.lines))] }),
});
/** The services on which sequences are run. */
export const SEQUENCE_SERVICES = [
  { kind: "with", service: journal() },
  { kind: "without", service: ignoringCallers(merging) },
];

/** One sequence of steps on three nodes, and what their callers have been told. */
export class SequenceRun {
  readonly #ring: JournalRing;
  readonly #requiresQuorum: boolean;
  /** The last incarnation of each node, whether or not it runs. */
  readonly #nodes: Map<number, TestNode>;
  readonly #savedLines = new Map<number, unknown[]>();
  readonly #openCalls = new Map<string, TestClient>();
  #acknowledged: string[] = [];
  /** The nodes on which a command is running that they will interrupt, after the next step. */
  #looping: number[] = [];
  #partition = "123";
  #commandCount = 0;
  /** Whether a node has crashed or lost its disk, or a start was forced. Only then may a loss be reported. */
  #mayReportLoss = false;
  /** The node whose disk has been replaced. If a majority loses its disks, a loss cannot be detected. */
  #replacedNodeId: number | null = null;
  #hasMovedHost = false;
  hasReportedLoss = false;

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
      if (!this.#serves(id)) continue;
      steps.set(`command on ${id}`, () => this.#command(id));
      // Without quorum an acknowledgement does not say that any other node has the command.
      if (!this.#requiresQuorum) continue;
      steps.set(`stop ${id} unheard`, () => this.#stop(id, false));
      if (this.#looping.length > 0) continue;
      const { members } = this.#ring.ringOf(id);
      const others = members.filter((other) => other !== id);
      steps.set("interrupt all", () => this.#interrupt(id, members));
      steps.set(`interrupt all but ${id}`, () => this.#interrupt(id, others));
      steps.set(`interrupt ${id}`, () => this.#interrupt(others[0]!, [id]));
    }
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
        steps.set(`lose disk ${id}`, () => this.#replaceDisk(id, "empty"));
        steps.set(`move in ${id}`, () => this.#replaceDisk(id, "moved"));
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
    // The moved host's files might be the missing ones, so a loss needs an administrator's consent.
    if (this.#hasMovedHost && this.#ring.status(1, "reason")?.includes("of another cluster"))
      await this.take("force 1");
    for (const id of NODES) {
      assert.ok(this.#serves(id), `node ${id} does not serve: ${this.#ring.status(id, "reason")}`);
      if (this.#requiresQuorum || !this.hasReportedLoss) this.#checkLines(id);
    }
  }

  /**
   * Describes all that decides the future of the run, with epochs and lines renamed so that equal situations give equal
   * texts. It spoils the run, because it makes the nodes announce their copies. Returns null while a command is running.
   */
  situation(): string | null {
    if (this.#looping.length > 0) return null;
    const ring = this.#ring;
    const lines = NODES.flatMap((id) => [
      ring.nodes.has(id) ? ring.linesOf(id) : [],
      this.#savedLines.get(id) ?? [],
    ]);
    const holders = (line: string) => lines.map((held) => Number(held.includes(line))).join("");
    const calls = [this.#acknowledged, [...this.#openCalls.keys()]].map((list) =>
      [...new Set(list.map(holders))].sort(),
    );
    const running = NODES.filter((id) => ring.nodes.has(id));
    for (const id of NODES) if (!running.includes(id)) this.#boot(id);
    for (const id of NODES) ring.stall(id, "prepare");
    ring.form(...NODES);
    const announced = ring
      .messages(1, "announcement")
      .sort((a, b) => a.sender - b.sender)
      .map(({ message }) => message);
    const ignored = this.#requiresQuorum
      ? [...IGNORED_FIELDS, ...MERGE_FIELDS]
      : [...IGNORED_FIELDS, "baseId", "finalProgress"];
    if (this.#requiresQuorum && !JSON.stringify(announced).includes('"interruption":{'))
      ignored.push(...PROGRESS_FIELDS);
    const epochs = new Map<string, Parameters<typeof compareEpochs>[0]>();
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
    return (
      JSON.stringify([running, this.#partition, this.#mayReportLoss, this.hasReportedLoss, calls]) + renamed
    );
  }

  async #run(action: () => unknown): Promise<void> {
    const looping = this.#looping.splice(0);
    await action();
    for (const id of looping) if (this.#ring.nodes.has(id)) this.#ring.resume(id);
    await this.#ring.settleWithDisks();
    for (const [line, client] of this.#openCalls) {
      if (client.responses.length === 0) continue;
      if (client.error() === CS_OK) this.#acknowledged.push(line);
      this.#openCalls.delete(line);
    }
    for (const [id, { log }] of this.#nodes) {
      const report = log.splice(0).find((line) => line.includes(LOSS_NOTICE));
      if (report === undefined) continue;
      assert.ok(this.#mayReportLoss, `nothing has crashed, but node ${id} reports: ${report}`);
      this.hasReportedLoss = true;
      // A report excuses only what is missing now.
      this.#acknowledged = this.#acknowledged.filter((line) => this.#ring.linesOf(id).includes(line));
    }
    if (!this.#requiresQuorum) return;
    for (const id of NODES) if (this.#serves(id) && !this.#looping.includes(id)) this.#checkLines(id);
  }

  #checkLines(id: number): void {
    const missing = this.#acknowledged.filter((line) => !this.#ring.linesOf(id).includes(line));
    assert.ok(missing.length === 0, `node ${id} has lost ${missing} without a report`);
  }

  #serves(id: number): boolean {
    return this.#ring.nodes.has(id) && this.#ring.status(id, "state") === "serving";
  }

  #command(id: number, line = `<${++this.#commandCount}>`): void {
    const client = new TestClient(this.#ring.node(id).engines[0]!);
    client.ask(encodeCall(REQUEST.command, `add ${serialize(line)}`, "add"));
    this.#openCalls.set(line, client);
    this.#ring.settle();
  }

  #interrupt(caller: number, interrupted: readonly number[]): void {
    const line = `<${++this.#commandCount}>`;
    for (const id of interrupted) {
      this.#ring.interruptsAt.set(id, line);
      this.#ring.stall(id, "command");
      this.#looping.push(id);
    }
    this.#command(caller, line);
  }

  /** @param isHeard false if the ring does not order its withdrawal, and the others run a command after it has saved */
  async #stop(id: number, isHeard: boolean): Promise<void> {
    const [ring, node] = [this.#ring, this.#ring.node(id)];
    const header = () => node.storage("journal").inspect().snapshotHeader;
    const before = header();
    if (!isHeard) node.room = 0;
    const stopped = ring.stop(id);
    if (!isHeard) node.pass(WITHDRAWAL_TIMEOUT_MS);
    ring.resume(id);
    await stopped;
    if (header() !== before) this.#savedLines.set(id, ring.linesOf(id));
    const other = NODES.find((each) => this.#serves(each));
    if (!isHeard && other !== undefined) this.#command(other);
    ring.remove(id);
    this.#formRings(this.#partition);
  }

  #crash(id: number): void {
    this.#mayReportLoss = true;
    this.#ring.remove(id);
    this.#formRings(this.#partition);
  }

  #advisesForce(id: number): boolean {
    return (["reason", "problem"] as const).some((key) => this.#ring.status(id, key)?.includes(FORCE_PREFIX));
  }

  #force(id: number): void {
    this.#mayReportLoss = true;
    force(this.#ring, id);
  }

  /** Starts a stopped node with an empty disk, or with that of a host from another cluster. */
  #replaceDisk(id: number, disk: "empty" | "moved"): void {
    this.#mayReportLoss = true;
    this.#replacedNodeId = id;
    this.#hasMovedHost = disk === "moved";
    this.#nodes.get(id)!.storage = disk === "moved" ? movedDisk(id) : memoryStorage();
    this.#savedLines.delete(id);
    // Without `requireQuorum`, a loss is not detected if the disk had the last copy; see lost-copies.ts.
    const held = NODES.flatMap((other) =>
      this.#ring.nodes.has(other) ? this.#ring.linesOf(other) : (this.#savedLines.get(other) ?? []),
    );
    if (!this.#requiresQuorum) this.#acknowledged = this.#acknowledged.filter((line) => held.includes(line));
    this.#start(id);
  }

  #start(id: number): void {
    this.#boot(id);
    this.#formRings(this.#partition);
  }

  #boot(id: number): void {
    // The new node takes its disk from the one that it replaces.
    this.#ring.add(this.#nodes.get(id)!);
    this.#ring.start(id);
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

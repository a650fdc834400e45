import type { ByteSpan } from "@corosync/codec";
import { CpgGroup } from "@corosync/cpg";
import { soleConnection } from "@corosync/engine";
import type { ClientConnection } from "@corosync/ipc";
import { type GroupChecker, GroupLog } from "../checkers/group-checker.ts";
import type { RingChecks } from "../checkers/ring-checks.ts";
import type { SendingProcess, SentMessages } from "../checkers/sent-messages.ts";
import { Violation } from "../checkers/violation.ts";
import type { Counts } from "../runtime/counts.ts";
import type { EventFacts } from "../runtime/trace.ts";
import { decodeNumbered, encodeNumbered, SHORT_STEP } from "../workloads/numbered-message.ts";

export interface ClientContext {
  readonly checker: GroupChecker;
  readonly counts: Counts;
  readonly sent: SentMessages;
  event(kind: string, value: number, text: () => string, facts?: EventFacts): void;
  failed(error: unknown): void;
  /** Called when a process has ended. Its messages may still be in flight. */
  departed(nodeId: number, pid: number): void;
}

/** The number of microtasks to wait until a group's leave request has been written. */
const LEAVE_HOPS = 10;

/** How a process ends. */
export type ClientEnding = "leaves" | "is killed while it leaves" | "closes" | "is killed";

/** A process that is in one CPG group. */
export class SimulatedClient {
  readonly log: GroupLog;
  readonly nodeId: number;
  readonly pid: number;
  group: CpgGroup | null = null;
  readonly #sending: SendingProcess;
  #connection: ClientConnection | null = null;
  #gone = false;

  constructor(
    nodeId: number,
    pid: number,
    readonly groupName: string,
    readonly context: ClientContext,
    rings: RingChecks,
  ) {
    this.nodeId = nodeId;
    this.pid = pid;
    this.#sending = context.sent.begin(nodeId, pid);
    this.log = new GroupLog(this.#sending.name, groupName, context.checker, rings);
  }

  get gone(): boolean {
    return this.#gone;
  }

  /** Stops checking this process. */
  depart(): void {
    if (this.#gone) return;
    this.#gone = true;
    this.context.departed(this.nodeId, this.pid);
  }

  /** Joins the group asynchronously. The connection is null if the node does not accept clients yet. */
  start(connection: Promise<ClientConnection | null>): void {
    this.#join(connection).catch((error: unknown) => {
      // The end of a process or of its node explains any error.
      if (this.#gone) return;
      this.context.failed(
        new Violation("CPG", `client ${this.log.name} could not join the group ${this.groupName}: ${error}`),
      );
    });
  }

  async #join(connection: Promise<ClientConnection | null>): Promise<void> {
    const { context, log } = this;
    this.#connection = await connection;
    if (this.#connection === null) return this.depart();
    const group = await CpgGroup.join(soleConnection(this.#connection), this.groupName, {
      pid: this.pid,
      receiver: {
        message: (nodeId, pid, data) => this.#guard(() => this.#take(nodeId, pid, data)),
        membership: (event) =>
          this.#guard(() => {
            context.event("membership", event.members.length, () => {
              const names = event.members.map((m) => `${m.nodeId}/${m.pid}`);
              return `${log.name} in ${this.groupName}: ${names.join(" ")}`;
            });
            log.membership(event);
          }),
        configuration: (event) => this.#guard(() => log.configuration(event)),
      },
    });
    this.group = group;
    group.on("error", () => undefined); // `closed` has it
    context.counts.joins++;
    throw (await group.closed) ?? new Error("the group has ended");
  }

  #guard(work: () => void): void {
    if (this.gone) return;
    try {
      work();
    } catch (error) {
      this.context.failed(error);
    }
  }

  #take(nodeId: number, pid: number, data: ByteSpan): void {
    const { log, context } = this;
    const sender = context.sent.of(nodeId, pid);
    if (sender === null)
      throw new Violation("M1", `${log.name} got a message of ${nodeId}/${pid}, an unknown process`);
    const { name, count } = sender;
    const number = decodeNumbered(data, nodeId, pid, count);
    if (number < 0) throw new Violation("M1", `${log.name} got a damaged message of ${name}`);
    if (number >= count)
      throw new Violation("M1", `${log.name} got ${name} #${number}, which was never sent`);
    const text = () => `${log.name} gets ${name} #${number}, ${data.length} B`;
    context.event("deliver", number, text, { type: "delivery", senderNodeId: nodeId, senderPid: pid });
    log.message(name, number);
  }

  /** Multicasts one message of that many bytes, if there is room. */
  send(lengthBytes: number, fill: number): void {
    if (this.group === null || this.gone) return;
    const { counts } = this.context;
    const number = this.log.ownSent;
    // Few message numbers allow a length below 4 bytes, so half of those messages get one.
    const length = number % SHORT_STEP === 0 && fill % 2 === 0 ? 1 + (fill % 3) : lengthBytes;
    const data = encodeNumbered(number, this.nodeId, this.pid, length, fill);
    if (!this.group.tryMulticast(data)) {
      counts.refusedMessages++;
      return;
    }
    const { log } = this;
    this.context.event("send", data.length, () => `${log.name} sends #${log.ownSent}, ${data.length} B`);
    this.log.ownSent++;
    this.#sending.count = log.ownSent;
    counts.messages++;
    counts.messageBytes += data.length;
    counts.longestMessageBytes = Math.max(counts.longestMessageBytes, data.length);
  }

  /** Ends the process. It either leaves its group after all its messages are taken, or is killed. */
  end(mode: ClientEnding): void {
    if (this.group === null || this.gone) return;
    this.depart();
    const leaves = mode === "leaves" || mode === "is killed while it leaves";
    this.context.checker.processEnded(this.log.name, leaves ? "leave" : "procDown");
    if (leaves) this.context.counts.leaves++;
    else this.context.counts.deaths++;
    this.#endBy(mode, this.group).catch((error: unknown) => this.context.failed(error));
  }

  async #endBy(mode: ClientEnding, group: CpgGroup): Promise<void> {
    if (mode === "leaves") await group.leave();
    else if (mode === "is killed while it leaves") {
      const leaving = group.leave().catch(() => undefined);
      // Wait until the request has been sent.
      for (let hop = 0; hop < LEAVE_HOPS; hop++) await null;
      await this.#connection?.close();
      await leaving;
    } else if (mode === "closes") await group.close();
    else await this.#connection?.close();
  }
}

import type { Chat, ChatEvents, RingView } from "./chat.ts";
import type { NodeLayout } from "./cluster-configuration.ts";
import type { EventKind } from "./event-line.ts";
import { inTime } from "./in-time.ts";
import { blockedBy } from "./line-command.ts";
import { type NodeExit, NodeProcess } from "./node-process.ts";
import { measureStall } from "./stall.ts";

/** How long to wait for a client to leave the group and disconnect. */
const LEAVE_DEADLINE_MS = 3_000;
/** How long the prompt waits for the measurement of a stall. */
const STALL_DEADLINE_MS = 5_000;
/** Matches log lines that are neither warnings nor errors. */
const INFO_LINE = /^\w{3} +\d+ [\d:.]+ (?:notice|info|debug|trace) /;
/** Matches the beginning of any line of the daemon's log. */
const LOG_LINE =
  /^(?:\w{3} +\d+ [\d:.]+ )?(?:emerg|alert|crit|error|warning|notice|info|debug|trace) +\[.{6}\] /;
/** Matches the text of a warning or an error that the daemon logs about a service, such as a bug in a command. */
const SERVICE_FAULT_TEXT = /(?<= (?:error|warning) +\[.{6}\] )Service [\w-]+[: ].*/;
/** Matches the log's text about the beginning or the end of a quarantine, which need not come with a new ring. */
const QUARANTINE_TEXT =
  /(?<=\] )(?:This node|Node \d+) (?:is|has) (?:no longer )?(?:quarantined|split from)\b.*/;

export interface LocalClusterOptions {
  readonly layouts: readonly NodeLayout[];
  /** Main module of the daemon. */
  readonly daemonEntryPath: string;
  /** Whether the daemons load services, whose standard error is then shown. */
  readonly hasServices: boolean;
  join(layout: NodeLayout, events: ChatEvents): Promise<Chat>;
  /** Reports an event to show to the user. */
  event(node: number | null, kind: EventKind, text: string): void;
  /** Called when a node delivers a message. */
  delivered(node: number, from: number, text: string): void;
  /** Called when a node sees the group's membership change. */
  groupChanged(node: number, nodes: readonly number[]): void;
  /** Called when a daemon is ready for clients. */
  started(layout: NodeLayout): void;
  /** Called when a daemon has exited, for any reason. */
  ended(layout: NodeLayout): void;
}

interface ClusterNode {
  readonly number: number;
  readonly layout: NodeLayout;
  readonly process: NodeProcess;
  chat: Chat | null;
  ring: RingView | null;
  group: readonly number[];
}

/** Runs daemons as processes on this machine, each with a client that joins the same group. */
export class LocalCluster {
  /** Resolves with a description when a daemon exits unexpectedly. */
  readonly broken: Promise<string>;
  readonly #options: LocalClusterOptions;
  readonly #nodes = new Map<number, ClusterNode>();
  #blocked = new Map<number, number[]>();
  readonly #cutLinks = new Set<number>();
  #closing = false;
  #resolveBroken!: (text: string) => void;

  constructor(options: LocalClusterOptions) {
    this.#options = options;
    this.broken = new Promise((resolve) => {
      this.#resolveBroken = resolve;
    });
    for (const layout of options.layouts) this.#nodes.set(layout.number, this.#createNode(layout));
  }

  get nodeCount(): number {
    return this.#nodes.size;
  }

  /** Starts all daemons and joins the group on each. @throws Error when one does not come up */
  async start(): Promise<void> {
    await Promise.all([...this.#nodes.values()].map((node) => this.#startNode(node)));
  }

  /** @throws Error when the node does not run or refuses */
  async say(number: number, text: string): Promise<void> {
    const { chat } = this.#node(number);
    if (chat === null) throw new Error(`node ${number} is not running; \`restart ${number}\` starts it`);
    await chat.say(text);
  }

  /** Kills a daemon, and reports how long the ring stood still for another member of its ring. */
  async kill(number: number): Promise<void> {
    const daemon = this.#running(number);
    const survivor = [...this.#nodes.values()].find(
      (node) => node.number !== number && node.ring?.members.includes(number),
    );
    let killed: Promise<void> | undefined;
    const kill = () => (killed ??= daemon.kill());
    if (survivor !== undefined) {
      const report = measureStall(survivor.layout, kill).then(
        (ms) => this.#event(survivor, "ring", `the ring stalled for ${Math.round(ms)} ms`),
        (error: Error) => this.#event(survivor, "error", `could not measure the stall: ${error.message}`),
      );
      await inTime(report, STALL_DEADLINE_MS);
    }
    // The measurement has killed it, unless the ring was standing still already.
    await kill();
  }

  async stop(number: number): Promise<void> {
    await this.#running(number).stop();
  }

  async restart(number: number): Promise<void> {
    const node = this.#node(number);
    await node.process.stop();
    if (!this.#closing) await this.#startNode(node);
  }

  /** @throws Error if the node is running */
  async startNode(number: number): Promise<void> {
    const node = this.#node(number);
    if (node.process.running) throw new Error(`node ${number} is already running`);
    await this.#startNode(node);
  }

  /** Cuts the network between the sides. */
  partition(sides: readonly (readonly number[])[]): void {
    this.#block(blockedBy(sides));
    this.#options.event(null, "network", `cut: ${sides.map((side) => side.join(" ")).join(" | ")}`);
  }

  /** Cuts one of the networks that all nodes are on, or joins it again. */
  setLink(link: number, works: boolean): void {
    if (works) this.#cutLinks.delete(link);
    else this.#cutLinks.add(link);
    this.#block(this.#blocked);
    this.#options.event(null, "network", works ? `link ${link} works again` : `link ${link} is cut`);
  }

  heal(): void {
    this.#cutLinks.clear();
    this.#block(new Map());
    this.#options.event(null, "network", "healed: all nodes are connected");
  }

  /** Describes the cluster as each node sees it, one line per node. */
  describe(): string[] {
    return [...this.#nodes.values()].map((node) => {
      if (!node.process.running) return `node ${node.number}  ${node.layout.address}  not running`;
      const ring = node.ring === null ? "no ring yet" : ringText(node.ring);
      const group = node.group.join(" ");
      return `node ${node.number}  ${node.layout.address}  process ${node.process.pid}  ${ring}  group: ${group}`;
    });
  }

  /** Stops all daemons cleanly; those that hang are killed. */
  async close(): Promise<void> {
    this.#options.event(null, "stop", "stopping all nodes");
    this.#closing = true;
    const nodes = [...this.#nodes.values()];
    await Promise.all(nodes.map((node) => this.#leaveGroup(node)));
    await Promise.all(nodes.map((node) => node.process.stop()));
  }

  /** Kills all daemons without waiting. Used when this process is exiting. */
  killNow(): void {
    for (const node of this.#nodes.values()) node.process.killNow();
  }

  #createNode(layout: NodeLayout): ClusterNode {
    const { number } = layout;
    const node: ClusterNode = {
      number,
      layout,
      process: new NodeProcess(layout, this.#options.daemonEntryPath, (exit) => this.#exited(node, exit), {
        logged: (line) => this.#logged(node, line),
        printed: (line) => this.#options.event(number, "service", line),
      }),
      chat: null,
      ring: null,
      group: [],
    };
    return node;
  }

  async #startNode(node: ClusterNode): Promise<void> {
    const started = node.process.start();
    node.process.block(this.#blocked.get(node.number) ?? [], [...this.#cutLinks]);
    await started;
    this.#options.event(node.number, "start", `daemon ${node.process.pid} on ${node.layout.address}`);
    this.#options.started(node.layout);
    node.chat = await this.#options.join(node.layout, {
      message: (from, text) => this.#options.delivered(node.number, from, text),
      membership: (nodes, reason) => {
        node.group = nodes;
        this.#event(node, "group", `${reason}; group: ${nodes.join(" ")}`);
        this.#options.groupChanged(node.number, nodes);
      },
      ring: (ring) => {
        node.ring = ring;
        this.#event(node, "ring", ringText(ring));
      },
      disconnected: () => {
        node.chat = null;
      },
    });
  }

  async #leaveGroup(node: ClusterNode): Promise<void> {
    if (node.chat === null) return;
    // A rejection says only that the daemon has died.
    const left = node.chat.close().catch(() => undefined);
    if (await inTime(left, LEAVE_DEADLINE_MS)) return;
    this.#options.event(node.number, "error", "the daemon is not responding");
  }

  #logged(node: ClusterNode, line: string): void {
    if (!LOG_LINE.test(line)) {
      if (this.#options.hasServices) this.#options.event(node.number, "service", line);
      return;
    }
    const quarantine = QUARANTINE_TEXT.exec(line)?.[0];
    if (quarantine !== undefined) this.#event(node, "ring", quarantine);
    const fault = SERVICE_FAULT_TEXT.exec(line)?.[0];
    if (fault !== undefined) this.#event(node, "log", fault);
  }

  #exited(node: ClusterNode, exit: NodeExit): void {
    this.#options.ended(node.layout);
    node.chat = null;
    node.ring = null;
    node.group = [];
    const how = exit.signal === null ? `exited with code ${exit.code}` : `was killed by ${exit.signal}`;
    if (exit.overdue) {
      this.#options.event(node.number, "error", "the daemon did not stop in time and was killed");
      return;
    }
    if (exit.expected) {
      this.#event(node, "stop", `the daemon ${how}`);
      return;
    }
    this.#options.event(node.number, "error", `the daemon ${how}; its log ends with:`);
    for (const line of exit.lastLines) {
      this.#options.event(node.number, INFO_LINE.test(line) ? "log" : "error", line);
    }
    this.#resolveBroken(`the daemon of node ${node.number} ${how}`);
  }

  /** Reports an event, except during shutdown, when every node would report every other node leaving. */
  #event(node: ClusterNode, kind: EventKind, text: string): void {
    if (!this.#closing) this.#options.event(node.number, kind, text);
  }

  #block(blocked: Map<number, number[]>): void {
    this.#blocked = blocked;
    for (const node of this.#nodes.values())
      node.process.block(blocked.get(node.number) ?? [], [...this.#cutLinks]);
  }

  #node(number: number): ClusterNode {
    const node = this.#nodes.get(number);
    if (node === undefined) throw new Error(`there is no node ${number}`);
    return node;
  }

  #running(number: number): NodeProcess {
    const { process } = this.#node(number);
    if (!process.running) throw new Error(`node ${number} is not running`);
    return process;
  }
}

function ringText(ring: RingView): string {
  return `ring ${ring.id}, members: ${ring.members.join(" ")}`;
}

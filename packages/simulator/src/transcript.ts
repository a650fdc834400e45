import { CpgGroup } from "@corosync/cpg";
import { soleConnection } from "@corosync/engine";
import { ClusterChecks } from "./checkers/cluster-checks.ts";
import { Cluster } from "./cluster.ts";
import { Network } from "./network/network.ts";
import { Separation } from "./network/separation.ts";
import { type ClusterSettings, configurationText, NO_HEARTBEAT } from "./node/configuration-text.ts";
import { startConfiguration } from "./node/node-configuration.ts";
import { PLAIN_QUORUM, type QuorumSettings, type QuorumSwitch } from "./node/quorum-settings.ts";
import { PROFILES, type Profile } from "./profile.ts";
import { Counts } from "./runtime/counts.ts";
import { Scheduler } from "./runtime/scheduler.ts";
import { SeededRandom } from "./runtime/seeded-random.ts";
import { Trace } from "./runtime/trace.ts";

/** Separates the commands of a block from their output. */
const DIVIDER = "----";

/** The group that the `join` command joins, and the process id that its members use. */
const GROUP = "transcript";
const PID = 100;

/** Nodes that do the same within this time share one line. */
const TOGETHER_MS = 1;

/** Packets take this long and none is lost, so that the same commands have the same outcome. */
const NETWORK: Profile = { ...PROFILES.calm, delayMs: 0.1, jitterMs: 0 };

/** The events of a node that a transcript shows, with the word that a line begins with. Other events are left out. */
const SHOWN: Readonly<Record<string, string>> = {
  transitional: "transitional configuration,",
  regular: "regular configuration,",
  quorum: "",
  reload: "configuration",
};

/** The settings of `quorum` that are switches. */
const SWITCHES: readonly string[] = [
  "two_node",
  "wait_for_all",
  "auto_tie_breaker",
  "last_man_standing",
  "allow_downscale",
  "expected_votes_tracking",
] satisfies QuorumSwitch[];

/**
 * Runs a transcript: blocks of commands, each followed by a line `----` and what every node did. Blocks are
 * separated by an empty line; lines that begin with `#` are for the reader. What follows a `----` is not read, so the
 * result for a correct transcript is the transcript itself.
 *
 * | command | effect |
 * |---|---|
 * | `cluster 3 two_node expected_votes=4 votes=2:3` | three nodes (node 2 has 3 votes, the others 1); comes first |
 * | `cluster 3 links=2` | the same over two links of knet |
 * | `form` | all nodes start and form a ring, of which nothing is shown |
 * | `start 1 2` | the nodes' daemons start |
 * | `kill 2`, `stop 2` | a daemon crashes, or leaves cleanly |
 * | `pause 2 8s` | a daemon gets no CPU time for this long |
 * | `cut 1 3`, `cut 1 > 3` | the two do not hear each other; only 3 does not hear 1 |
 * | `cut link 1` | nothing passes on one link of knet |
 * | `split 1 2 \| 3` | only nodes of one side hear each other |
 * | `heal` | ends every cut and split |
 * | `join 1 2` | a process on each of these nodes joins one process group |
 * | `multicast 2 hello` | the process on node 2 multicasts a text |
 * | `advance 50ms` | lets virtual time pass; `s` for seconds |
 *
 * @returns the transcript with the output of this run
 * @throws Error that names the line that is wrong
 */
export async function runTranscript(transcript: string): Promise<string> {
  const output: string[] = [];
  let session: TranscriptRun | null = null;
  let outcome = false;
  const end = (): void => {
    if (!outcome) output.push(DIVIDER, ...(session?.takeLines() ?? []));
    outcome = true;
  };
  let commands = 0;
  for (const [index, line] of transcript.trimEnd().split("\n").entries()) {
    const args = line.split(/\s+/).filter((arg) => arg !== "");
    if (args.length === 0) {
      if (commands > 0) end();
      commands = 0;
      outcome = false;
      output.push("");
    } else if (line === DIVIDER) end();
    else if (!outcome) {
      output.push(line);
      if (line.startsWith("#")) continue;
      commands++;
      try {
        if (args[0] === "cluster") session = new TranscriptRun(args.slice(1));
        else if (session === null) throw new Error("the first command must be `cluster`");
        else await session.run(args[0]!, args.slice(1));
      } catch (error) {
        throw new Error(`line ${index + 1}, "${line}": ${(error as Error).message}`, { cause: error });
      }
    }
  }
  if (commands > 0) end();
  return `${output.join("\n")}\n`;
}

/** Something that nodes did together. */
interface Line {
  readonly atMs: number;
  readonly nodeIds: number[];
  readonly text: string;
}

/** A cluster under the commands of a transcript. */
class TranscriptRun {
  readonly #scheduler = new Scheduler();
  readonly #separation = new Separation();
  readonly #cluster: Cluster;
  readonly #groups = new Map<number, CpgGroup>();
  /** The state of each node's ring that was shown last. */
  readonly #states = new Map<number, string>();
  #lines: Line[] = [];
  /** When the block began. */
  #sinceMs = 0;

  constructor(args: readonly string[]) {
    const [count = "", ...options] = args;
    const nodeIds = Array.from({ length: integer(count, 1, 32) }, (_, i) => i + 1);
    const isLinks = (option: string): boolean => option.startsWith("links=");
    const links = integer(options.find(isLinks)?.slice("links=".length) ?? "0", 0, 8);
    const quorum = readQuorum(
      options.filter((option) => !isLinks(option)),
      nodeIds,
    );
    const settings: ClusterSettings = {
      version: 1,
      nodeIds,
      links,
      linkMode: "passive",
      encrypted: false,
      quorum,
      tokenTimeoutMs: 0,
      failureTimeoutMs: 0,
      sendJoinMs: 0,
      heartbeat: NO_HEARTBEAT,
      resources: [],
    };
    const config = startConfiguration(configurationText(settings), 1).totem;
    const counts = new Counts();
    const trace = new Trace(null, ({ nodeId, kind, text }) => {
      const prefix = SHOWN[kind];
      if (prefix !== undefined) this.#show(nodeId, `${prefix} ${text}`.trim());
    });
    const network = new Network(
      this.#scheduler.queue,
      new SeededRandom(1),
      NETWORK,
      this.#separation,
      counts,
      trace,
    );
    this.#cluster = new Cluster({
      cTimingIds: [],
      faultsMs: 0,
      seed: 1,
      scheduler: this.#scheduler,
      network,
      checks: new ClusterChecks(config, nodeIds, quorum),
      trace,
      counts,
      nodeIds,
      config,
      profile: NETWORK,
      settings,
      firstRingSequence: 0,
      moreEngines: () => [],
    });
  }

  /** The events since the last call, a line each. */
  takeLines(): readonly string[] {
    const lines = this.#lines.map(({ atMs, nodeIds, text }) => {
      const nodes = `node${nodeIds.length > 1 ? "s" : ""} ${nodeIds.sort((a, b) => a - b).join(" ")}`;
      return `${(atMs - this.#sinceMs).toFixed(1).padStart(8)} ms  ${nodes}: ${text}`;
    });
    this.#lines = [];
    this.#sinceMs = this.#scheduler.nowMs;
    return lines;
  }

  async run(command: string, args: readonly string[]): Promise<void> {
    const nodes = (): readonly number[] => args.map((arg) => this.#node(arg));
    switch (command) {
      case "form":
        for (const id of this.#cluster.ids) await this.#cluster.start(id);
        await this.#advanceUntil(() => this.#cluster.isOneRing());
        await this.#advance(1000);
        this.takeLines();
        break;
      case "start":
        for (const id of nodes()) await this.#cluster.start(id);
        break;
      case "kill":
        for (const id of nodes()) this.#cluster.node(id).crash();
        break;
      case "stop":
        for (const id of nodes()) this.#cluster.node(id).leave();
        break;
      case "pause":
        this.#cluster.node(this.#node(args[0])).pause(milliseconds(args[1]));
        break;
      case "cut":
        if (args[0] === "link") this.#cutLink(args[1]);
        else this.#cut(args);
        break;
      case "split":
        this.#separation.split(
          args
            .join(" ")
            .split("|")
            .map((side) => [...side.matchAll(/\S+/g)].map(([arg]) => this.#node(arg))),
        );
        break;
      case "heal":
        this.#separation.end();
        this.#cluster.context.network.healLinks();
        break;
      case "join":
        for (const id of nodes()) await this.#join(id);
        break;
      case "multicast":
        this.#multicast(this.#node(args[0]), args.slice(1).join(" "));
        break;
      case "advance":
        await this.#advance(milliseconds(args[0]));
        break;
      default:
        throw new Error("unknown command");
    }
    this.#scheduler.settlePromises();
    await this.#advance(0);
    this.#showStates();
  }

  #cut(args: readonly string[]): void {
    const oneWay = args[1] === ">";
    const from = this.#node(args[0]);
    const to = this.#node(args[oneWay ? 2 : 1]);
    this.#separation.cut([from], [to]);
    if (!oneWay) this.#separation.cut([to], [from]);
  }

  #cutLink(arg: string | undefined): void {
    const { network, nodeIds, settings } = this.#cluster.context;
    network.degradeLink(integer(arg ?? "", 0, settings.links - 1), nodeIds, { loss: 1 });
  }

  async #join(id: number): Promise<void> {
    const joined = this.#cluster
      .node(id)
      .open("cpg")
      .then((connection) =>
        CpgGroup.join(soleConnection(connection), GROUP, {
          pid: PID,
          receiver: {
            message: (from, _pid, data) =>
              this.#show(id, `message of ${from}: ${new TextDecoder().decode(data.copy())}`),
            membership: ({ members }) => this.#show(id, `group of ${members.map((m) => m.nodeId).join(" ")}`),
            configuration: () => undefined,
          },
        }),
      );
    let settled = false;
    const settle = (): void => {
      settled = true;
    };
    joined.then(settle, settle);
    await this.#advanceUntil(() => settled);
    this.#groups.set(id, await joined);
  }

  #multicast(id: number, text: string): void {
    const group = this.#groups.get(id);
    if (group === undefined) throw new Error(`no process on node ${id} has joined`);
    if (!group.tryMulticast(new TextEncoder().encode(text))) throw new Error("the queue is full");
  }

  async #advance(ms: number): Promise<void> {
    await this.#scheduler.runUntil(this.#scheduler.nowMs + ms, () => this.#showStates());
  }

  async #advanceUntil(done: () => boolean): Promise<void> {
    const finished = await this.#scheduler.runUntil(this.#scheduler.nowMs + 60_000, () => {
      // Processes wait for promises, which are settled here.
      this.#scheduler.settlePromises();
      return this.#showStates() || done();
    });
    if (!finished) throw new Error("the command did not complete within a virtual minute");
  }

  /** Shows the ring states that have changed. It is called after each event. */
  #showStates(): false {
    for (const { nodeId, alive, totem } of this.#cluster.nodes) {
      const state = alive ? totem.state : "ended";
      if (this.#states.get(nodeId) === state) continue;
      this.#states.set(nodeId, state);
      this.#show(nodeId, state);
    }
    return false;
  }

  /** Adds an event. Several nodes that do the same within a millisecond share one line. */
  #show(nodeId: number, text: string): void {
    const atMs = this.#scheduler.nowMs;
    const same = this.#lines.findLast((line) => line.text === text && atMs - line.atMs < TOGETHER_MS);
    if (same === undefined || same.nodeIds.includes(nodeId))
      this.#lines.push({ atMs, nodeIds: [nodeId], text });
    else same.nodeIds.push(nodeId);
  }

  #node(arg = ""): number {
    return integer(arg, 1, this.#cluster.ids.length);
  }
}

function readQuorum(options: readonly string[], nodeIds: readonly number[]): QuorumSettings {
  const votes = new Map<number, number>();
  const switches = new Set<QuorumSwitch>();
  let { expectedVotes, tieBreakerNode } = PLAIN_QUORUM;
  for (const option of options) {
    const [name = "", value = ""] = option.split("=");
    if (isSwitch(name) && value === "") switches.add(name);
    else if (name === "expected_votes") expectedVotes = integer(value, 1, 1000);
    else if (name === "auto_tie_breaker_node") tieBreakerNode = value.replaceAll(",", " ");
    else if (name === "votes")
      for (const pair of value.split(",")) {
        const [id = "", count = ""] = pair.split(":");
        votes.set(integer(id, 1, nodeIds.length), integer(count, 0, 1000));
      }
    else throw new Error(`unknown setting "${option}"`);
  }
  return { votes, switches, expectedVotes, tieBreakerNode };
}

function isSwitch(name: string): name is QuorumSwitch {
  return SWITCHES.includes(name);
}

function integer(arg: string, min: number, max: number): number {
  const number = /^\d+$/.test(arg) ? Number(arg) : Number.NaN;
  if (number >= min && number <= max) return number;
  throw new Error(`"${arg}" is not an integer between ${min} and ${max}`);
}

/** Parses a time such as "50ms" or "8s". */
function milliseconds(arg = ""): number {
  const [, number, unit] = /^(\d+(?:\.\d+)?)(ms|s)$/.exec(arg) ?? [];
  if (number === undefined) throw new Error(`"${arg}" is not a duration such as 50ms or 8s`);
  return Number(number) * (unit === "s" ? 1000 : 1);
}

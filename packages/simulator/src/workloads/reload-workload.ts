import { CfgClient } from "@corosync/cfg";
import { CsError, type ServiceEngine, soleConnection } from "@corosync/engine";
import { formed } from "../checkers/liveness-checker.ts";
import { differences, nodeState } from "../checkers/node-state.ts";
import { Violation } from "../checkers/violation.ts";
import { VoteChecker } from "../checkers/vote-checker.ts";
import type { Cluster } from "../cluster.ts";
import { type ClusterSettings, configurationText } from "../node/configuration-text.ts";
import { describeQuorum } from "../node/quorum-settings.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";
import { changeSettings } from "./changed-settings.ts";
import { voteInPartitions } from "./quorum-workload.ts";
import { RandomOperations } from "./random-operations.ts";
import type { Workload } from "./workload.ts";

/** The time that an idle ring is given to answer a reload request and apply it on all nodes. */
const ANSWER_MS = 2000;
/** Files that cannot be parsed, or with which no node starts. */
const WRONG_FILES = ["totem {\n", "totem {\nversion: 1\n}\n", "nonsense\n"];

/** The probability that a new file leaves out a node. */
const REMOVAL = 0.25;

/** The mean time until an invalid file is repaired. */
const REPAIR_MS = 500;

/** The number of times that the cluster is partitioned at the end. */
const VOTES_AFTER_RELOAD = 2;

/** A request that a process has sent to cfg. */
interface Question {
  readonly node: SimulatedNode;
  readonly text: string;
}

/**
 * Simulates administrators who write new files to some or all disks, reload them, shut nodes down and kill them,
 * whatever happens to the ring meanwhile. At the end, a reload requested on one node must leave all nodes in the same
 * state as a restart of the whole cluster with that file.
 */
export class ReloadWorkload implements Workload {
  #cluster!: Cluster;
  #settings!: ClusterSettings;
  readonly #operations = new RandomOperations((random) => this.#operate(random));
  readonly #random: SeededRandom;
  readonly #open = new Set<Question>();

  /** @param rate operations per second */
  constructor(
    seed: number,
    readonly rate: number,
  ) {
    this.#random = new SeededRandom(seed ^ 0x2e10ad);
  }

  /** Whether the nodelist may change. Differing lists cause one-way connectivity, in which C nodes do not settle. */
  get #changesMembers(): boolean {
    const { ids, context } = this.#cluster;
    return ids.length > 1 && context.profile.cNodes === 0;
  }

  engines(): readonly ServiceEngine[] {
    return [];
  }

  start(cluster: Cluster): void {
    this.#cluster = cluster;
    this.#settings = cluster.context.settings;
    cluster.context.checks.votes.fileWritten(this.#settings);
    this.#operations.start(cluster, this.#random, this.rate);
  }

  end(): void {
    this.#operations.ended = true;
    this.#makeWhole();
  }

  async settled(cluster: Cluster): Promise<void> {
    const { ids } = cluster;
    this.#allAnswered();
    await this.#reloadLikeStart(cluster, ids);
    if (!this.#changesMembers) return;
    const removed = this.#random.pick(ids);
    const others = ids.filter((id) => id !== removed);
    cluster.node(removed).leave();
    await formed(cluster, [others]);
    await this.#reloadLikeStart(cluster, others);
    await this.#reloadLikeStart(cluster, ids, removed);
    await this.#voteAfterReload(cluster);
  }

  /** Checks that votes set by a reload decide quorum in partitions just as votes set at startup do. */
  async #voteAfterReload(cluster: Cluster): Promise<void> {
    const { ids } = cluster;
    const { checks } = cluster.context;
    const drawn = changeSettings(this.#random, this.#settings, ids);
    // A cluster that expects more votes than there are may never be quorate.
    const quorum = { ...drawn.quorum, expectedVotes: 0 };
    await this.#reload(cluster, { ...drawn, quorum }, ids);
    checks.votes = new VoteChecker(quorum, ids);
    for (const { nodeId, executive } of cluster.nodes)
      checks.votes.reported(nodeId, ids, executive.quorum.quorate);
    await voteInPartitions(cluster, this.#random, VOTES_AFTER_RELOAD);
  }

  /**
   * Reloads a new file that lists exactly these nodes, and checks that restarting them all gives the same state.
   * @param added one of the nodes, which is started only after the others have reloaded
   */
  async #reloadLikeStart(cluster: Cluster, ids: readonly number[], added?: number): Promise<void> {
    const running = ids.filter((id) => id !== added);
    await this.#reload(cluster, changeSettings(this.#random, this.#settings, ids), running);
    if (added !== undefined) {
      await cluster.start(added);
      await this.#converge(cluster, ids);
    }
    const reloaded = ids.map((id) => nodeState(cluster.node(id)));
    // Crash all nodes and restart them with the same files.
    for (const id of ids) cluster.node(id).crash();
    for (const id of ids) await cluster.start(id);
    await this.#converge(cluster, ids);
    ids.forEach((id, i) => {
      const different = differences(nodeState(cluster.node(id)), reloaded[i]!);
      if (different !== "")
        throw new Violation(
          "reload",
          `node ${id}: a start gives something else than the reload: ${different}`,
        );
    });
  }

  /** Writes a new file to all nodes and makes the running ones reload it. */
  async #reload(cluster: Cluster, settings: ClusterSettings, running: readonly number[]): Promise<void> {
    const { scheduler, checks } = cluster.context;
    const { configurations } = checks;
    // Only now can the key change: a node that missed a reload with a new key could never rejoin by itself.
    this.#write({ ...settings, keyVersion: settings.version }, cluster.ids);
    this.#ask(cluster.node(this.#random.pick(running)), "reload", (cfg) => cfg.reload());
    await scheduler.runUntil(scheduler.nowMs + ANSWER_MS);
    // Let the clients process the responses that have already arrived.
    scheduler.settlePromises();
    await scheduler.runUntil(scheduler.nowMs + ANSWER_MS);
    this.#allAnswered();
    if (checks.configurations !== configurations)
      throw new Violation("reload", `the ring changed by a reload: ${cluster.describeStates()}`);
  }

  /** Waits until the nodes form one ring, and checks again a little later. */
  async #converge(cluster: Cluster, ids: readonly number[]): Promise<void> {
    const { scheduler } = cluster.context;
    await formed(cluster, [ids]);
    await scheduler.runUntil(scheduler.nowMs + ANSWER_MS);
    await formed(cluster, [ids]);
  }

  /** Checks that every request has been answered, except on nodes that have died. */
  #allAnswered(): void {
    const [left] = [...this.#open].filter(({ node }) => node.alive);
    if (left === undefined) return;
    throw new Violation("reload", `node ${left.node.nodeId} does not answer: ${left.text}`);
  }

  #operate(random: SeededRandom): void {
    const { ids } = this.#cluster;
    if (random.chance(0.7)) {
      const disks = random.chance(0.8) ? ids : ids.filter(() => random.chance(0.5));
      if (random.chance(0.1)) this.#spoil(random, disks);
      else this.#write(changeSettings(random, this.#settings, this.#drawMembers(random)), disks);
    }
    const node = this.#cluster.node(random.pick(ids));
    if (!node.alive || node.paused) return;
    this.#cluster.context.scheduler.settlePromises();
    if (random.chance(0.9)) this.#ask(node, "reload", (cfg) => cfg.reload());
    else if (random.chance(0.5)) {
      const victim = random.pick(ids);
      this.#ask(node, `kill of ${victim}`, (cfg) => cfg.kill(victim, "simulated"));
    } else this.#ask(node, "shutdown", (cfg) => cfg.tryShutdown("immediate"));
  }

  /** Returns all nodes, or all but one. The omitted node cannot start until a later file lists it again. */
  #drawMembers(random: SeededRandom): readonly number[] {
    const { ids } = this.#cluster;
    if (!this.#changesMembers || !random.chance(REMOVAL)) return ids;
    const removed = random.pick(ids);
    const node = this.#cluster.node(removed);
    // The removed node is either shut down first, or keeps running while the others ignore it.
    if (node.alive && !node.paused && random.chance(0.5)) {
      this.#cluster.context.scheduler.settlePromises();
      this.#ask(node, "shutdown", (cfg) => cfg.tryShutdown("immediate"));
    }
    return ids.filter((id) => id !== removed);
  }

  /** Lists all nodes in all files again, and crashes daemons with a shorter nodelist so that they are restarted. */
  #makeWhole(): void {
    const { ids } = this.#cluster;
    this.#write(changeSettings(this.#random, this.#settings, ids), ids);
    for (const id of ids) {
      const node = this.#cluster.node(id);
      if (node.alive && node.daemon.file!.members.length < ids.length) node.crash();
    }
  }

  /** Writes an invalid file and repairs it a little later. */
  #spoil(random: SeededRandom, ids: readonly number[]): void {
    const { scheduler } = this.#cluster.context;
    this.#cluster.event(0, "file", 0, () => `nonsense to ${ids.join(" ")}`);
    const text = random.pick(WRONG_FILES);
    for (const id of ids) this.#cluster.disk(id).configuration = text;
    scheduler.queue.after(random.exponential(REPAIR_MS), () => this.#repair());
  }

  #repair(): void {
    const text = configurationText(this.#settings);
    for (const id of this.#cluster.ids) {
      const disk = this.#cluster.disk(id);
      if (WRONG_FILES.includes(disk.configuration)) disk.configuration = text;
    }
  }

  #write(settings: ClusterSettings, ids: readonly number[]): void {
    this.#settings = settings;
    this.#cluster.context.checks.votes.fileWritten(settings);
    this.#cluster.event(0, "file", settings.version, () => describeFile(settings, ids));
    for (const id of ids) this.#cluster.disk(id).configuration = configurationText(settings);
  }

  #ask(node: SimulatedNode, text: string, ask: (cfg: CfgClient) => Promise<unknown>): void {
    const question = { node, text };
    this.#open.add(question);
    this.#cluster.event(node.nodeId, "ask", text.length, () => text);
    const answered = () => this.#open.delete(question);
    this.#asked(node, ask).then(answered, (error: unknown) => {
      answered();
      if (!(error instanceof CsError)) this.#cluster.context.scheduler.fail(error);
    });
  }

  async #asked(node: SimulatedNode, ask: (cfg: CfgClient) => Promise<unknown>): Promise<void> {
    const connection = await node.open("cfg");
    await ask(new CfgClient(soleConnection(connection)));
    connection.close().catch((error: unknown) => this.#cluster.context.scheduler.fail(error));
  }
}

function describeFile(settings: ClusterSettings, ids: readonly number[]): string {
  const { version, nodeIds, quorum, tokenTimeoutMs } = settings;
  const text = `nodes: ${nodeIds.join(" ")}, ${describeQuorum(quorum)}, token: ${tokenTimeoutMs}`;
  return `version ${version} to ${ids.join(" ")}: ${text}`;
}

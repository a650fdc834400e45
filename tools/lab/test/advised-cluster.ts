import { type Cluster as Client, connect } from "@corosync/client";
import { completeStatus, readMaps } from "@corosync/client/internal";
import { parseNodeStatus } from "@corosync/cmap/internal";
import { checkFile, loadConfig, setValue } from "@corosync/config";
import { PROFILES, runSimulation, type SimulationOptions } from "@corosync/simulator/internal";
import { compareFile, diagnose, measured, runningSettings } from "@corosync/tools/internal";
import { expect } from "vitest";

type Cluster = Parameters<NonNullable<SimulationOptions["workload"]>["settled"]>[0];
export type Settings = Readonly<Record<string, string | number | null>>;

const PATH = "/etc/corosync/corosync.conf";
/** Long enough for links to come up and rings to merge, or for a survey. */
const SETTLE_MS = 5000;
/** Long enough to exclude a silent node with the default timers, or to report a key change as blocked. */
const TIMEOUT_MS = 12_000;

/** A simulated cluster, with what its administrator can read and do. */
export class AdvisedCluster {
  readonly #cluster: Cluster;
  /** The lines that the nodes have logged. */
  readonly log: string[];

  private constructor(cluster: Cluster, log: string[]) {
    this.#cluster = cluster;
    this.log = log;
  }

  /** Runs a scenario on nodes that form one ring at first. @param links the number of knet links, or 0 for udpu */
  static async run(nodeCount: number, links: number, scenario: (cluster: AdvisedCluster) => Promise<void>) {
    const log: string[] = [];
    const settled = (cluster: Cluster) => {
      // This checker expects files that a reload applies completely, and much advice is about the others.
      cluster.context.checks.reloads.reloaded = () => undefined;
      return scenario(new AdvisedCluster(cluster, log));
    };
    const { violation } = await runSimulation({
      ...{ seed: 1, nodeCount, durationMs: 100, faults: [] },
      profile: { ...PROFILES.calm, links, encryption: 0, load: 0, tokenTimeoutMs: 0, partitions: 1 },
      workload: { engines: () => [], start: () => undefined, end: () => undefined, settled },
      check: ({ kind, text }) => void (kind === "log" && log.push(text)),
    });
    if (violation !== null) throw violation;
  }

  get ids(): readonly number[] {
    return this.#cluster.ids;
  }

  disk(id: number) {
    return this.#cluster.disk(id);
  }

  /** Sets keys in the files of these nodes. Null removes one. */
  edit(settings: Settings, ids = this.ids): void {
    for (const disk of ids.map((id) => this.disk(id)))
      for (const [key, value] of Object.entries(settings))
        disk.configuration = setValue(disk.configuration, key, value);
  }

  /** Edits the files and reloads. @throws if a node does not accept all of its file */
  async change(settings: Settings = {}, ids = this.ids): Promise<void> {
    this.edit(settings, ids);
    await this.reload(SETTLE_MS);
    for (const id of this.#cluster.node(1).totem.members) expect(this.#reloadError(id)).toBe("");
  }

  /** Reloads, and waits for the outcome, which `findings` includes. */
  async reload(waitMs = TIMEOUT_MS): Promise<void> {
    await this.call(1, ({ cfg }) =>
      cfg.reload().catch((error) => expect(error).toMatchObject({ code: "CS_ERR_INVALID_PARAM" })),
    );
    await this.pass(waitMs);
  }

  stop(ids = this.ids): void {
    for (const node of ids.map((id) => this.#cluster.node(id))) if (node.alive) node.leave();
  }

  /** Edits the files of these nodes, stops all of them, and starts them. */
  async restart(settings: Settings = {}, ids = this.ids): Promise<void> {
    this.edit(settings, ids);
    this.stop(ids);
    await this.pass(100);
    for (const id of ids) await this.#cluster.start(id);
    await this.pass();
  }

  /** Cuts these nodes off from the others, in place of any earlier cut. */
  async cut(...ids: readonly number[]): Promise<void> {
    this.#cluster.context.network.separation.split([ids]);
    await this.pass(ids.length > 0 ? TIMEOUT_MS : SETTLE_MS);
  }

  async pass(ms = SETTLE_MS): Promise<void> {
    const { scheduler } = this.#cluster.context;
    scheduler.settlePromises();
    await scheduler.runUntil(scheduler.nowMs + ms);
  }

  /** The members of each ring in which a node is quorate, such as `1,2`. */
  get quorateRings(): readonly string[] {
    const quorate = this.#cluster.nodes.filter(({ alive, executive }) => alive && executive.quorum.quorate);
    return [...new Set(quorate.map(({ totem }) => totem.members.join()))];
  }

  /** Runs a client of a node, while virtual time passes. */
  async call<T>(id: number, work: (client: Client) => Promise<T>): Promise<T> {
    let isDone = false;
    const result = connect({ open: (service) => this.#cluster.node(id).open(service) }).then(work);
    void Promise.allSettled([result]).then(() => {
      isDone = true;
    });
    while (!isDone) await this.pass(10);
    return result;
  }

  /** What `--explain` says about the file of node 1, and what its last reload has reported. */
  async findings(): Promise<string> {
    const found = await checkFile(PATH, { content: this.disk(1).configuration, anyHost: true });
    return [...found.map(({ text, reason }) => `${text}. ${reason}`), this.#reloadError(1)].join("\n");
  }

  /** The doctor's causes on node 1, one in each line, from a survey of the nodes. It captures no packets. */
  async doctor(): Promise<string> {
    await this.call(1, ({ cmap }) => cmap.set("runtime.survey", "u8", 1));
    await this.pass();
    const signal = new AbortController().signal;
    const prefixes = ["nodelist.", "totem.", "quorum.", "config.", "stats.survey."];
    const keys = await this.call(1, ({ cmap }) => readMaps(cmap, prefixes, signal));
    const [own, ...others] = this.ids.flatMap(
      (id) => parseNodeStatus(`${keys.get(`stats.survey.node${id}.last`)}`) ?? [],
    );
    const status = await this.call(1, (client) => completeStatus(own!, client, signal));
    const { configuration } = await loadConfig(PATH, { content: this.disk(1).configuration, anyHost: true });
    const { notLoaded, unencrypted } = await compareFile(configuration!, keys, false);
    const restartKeys = keys.get("config.reload_restart_keys")?.toString().split(" ") ?? [];
    const settings = runningSettings(status, null);
    const addresses = settings.links.flatMap(({ localAddress }) => localAddress ?? []);
    const device = {
      name: "net",
      index: 1,
      mtuBytes: 1500,
      isAddressHolder: false,
      hasStrictReversePath: false,
    };
    const { causes } = diagnose({
      ...{ windowMs: 0, log: null, traffic: null, probes: {}, unknown: [] },
      file: {
        ...{ path: PATH, findings: [], configVersion: 1, isRemoved: false, keyWarning: null },
        ...{ notLoaded: [...notLoaded, ...restartKeys], restartKeys },
      },
      settings,
      host: {
        interfaces: [{ ...device, state: "up", addresses }],
        addressesOfUnknownInterface: [],
        routes: {},
        directoryFaults: [],
      },
      daemon: {
        ...measured(status, status, 0),
        ...{ state: "answers", echoes: {}, messages: null },
        others: others.map((one) => measured(one, one, 0)),
      },
    });
    const lines = causes.map(({ name, text, evidence, commands }) =>
      [`${name}:`, text, ...evidence, ...commands.map(({ line }) => line)].join(" "),
    );
    return [...lines, ...(unencrypted ? [`Note: ${unencrypted}`] : [])].join("\n");
  }

  #reloadError(id: number): string {
    return this.#cluster.node(id).executive.map.string("config.reload_error_message") ?? "";
  }
}

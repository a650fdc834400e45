import {
  type Cluster,
  CsError,
  type QuarantineReport,
  type QuorumChange,
  type VoteInformation,
} from "@corosync/client";
import { presentQuorum } from "@corosync/client/internal";
import type { RecordedNodelist } from "@corosync/virtual-synchrony";
import { attempt } from "../daemon-call.ts";
import { errorLine, SUCCESS_JSON, ToolFailure } from "../tool-failure.ts";
import { extraInformationFailure } from "./extra-information.ts";
import { historyJson, historyText } from "./history.ts";
import { type NodeNaming, nodeNames } from "./node-names.ts";
import { type QuorumtoolOptions, readQuorumtoolOptions } from "./options.ts";
import {
  membershipJson,
  membershipText,
  type QuorumReport,
  type ReportedNode,
  statusJson,
  statusText,
} from "./report.ts";
import { watch } from "./watch.ts";

const EXIT_NOT_QUORATE = 2;
const VOTEQUORUM = "corosync_votequorum";

/** The parts of the client that the program uses. */
export type QuorumtoolCluster = Pick<Cluster, "quorum" | "votequorum" | "membershipHistory" | "close"> & {
  readonly cfg: Pick<Cluster["cfg"], "localNodeId">;
  /** Looks up the names and addresses of nodes. */
  readonly names: NodeNaming;
  /** Returns the cluster's name and the hosts of its nodelist, for comparison with those in the history. */
  nodelist(): Promise<RecordedNodelist>;
  /** Returns the configured quorum provider, or null. */
  provider(): Promise<string | null>;
  /** Returns the quarantines in which this node takes part. */
  quarantines(): Promise<readonly QuarantineReport[]>;
};

/** The program's input and output, which tests replace. */
export interface QuorumtoolIo {
  stdout(text: string): void;
  stderr(text: string): void;
  now(): Date;
  /** The version that `-V` prints. */
  readonly version: string;
  /** @throws CsError when the executive cannot be reached */
  connect(): Promise<QuorumtoolCluster>;
  /** Ends `-m` and `-W`. */
  readonly signal?: AbortSignal;
}

/**
 * corosync-quorumtool: shows and changes votes and quorum (spec config 12.3).
 * @param args the command line after the program's name
 * @returns the exit code: 2 when the status shows that the node is not quorate
 */
export async function runQuorumtool(args: readonly string[], io: QuorumtoolIo): Promise<number> {
  const options = readQuorumtoolOptions(args, io.version);
  if ("failure" in options) {
    if (options.failure !== null) io.stderr(errorLine(options.failure.message));
    io.stdout(options.stdout);
    return options.failure?.exitCode ?? 0;
  }
  try {
    return await perform(options, io);
  } catch (error) {
    if (!(error instanceof ToolFailure)) throw error;
    io.stderr(errorLine(error.message));
    if (options.json) io.stdout(error.json);
    return error.exitCode;
  }
}

async function perform(options: QuorumtoolOptions, io: QuorumtoolIo): Promise<number> {
  // pcs recognizes a stopped node by exactly this output.
  const cluster = await opened("Cannot initialize CMAP service", io.connect());
  try {
    const { provider, ownNodeId } = await openServices(cluster);
    return await new Tool(options, io, cluster, ownNodeId).run(provider);
  } finally {
    await cluster.close();
  }
}

/**
 * Checks that each service answers before the command runs.
 * @returns the quorum provider, or null, and the id of this node
 * @throws ToolFailure for the first service that does not answer
 */
async function openServices(
  cluster: QuorumtoolCluster,
): Promise<{ readonly provider: string | null; readonly ownNodeId: number }> {
  const [hasProvider, ownNodeId, provider] = await Promise.all([
    opened("The daemon's quorum service is not responding", cluster.quorum.hasProvider()),
    opened("The daemon's cfg service is not responding", cluster.cfg.localNodeId()),
    opened("Cannot initialize CMAP service", cluster.provider()),
  ]);
  if (!hasProvider) return { provider: null, ownNodeId };
  if (provider === VOTEQUORUM)
    await opened("The daemon's votequorum service is not responding", cluster.votequorum.information());
  return { provider, ownNodeId };
}

/** @throws ToolFailure with the given message in place of a CsError */
function opened<T>(message: string, answer: Promise<T>): Promise<T> {
  return attempt(
    () => answer,
    () => message,
  );
}

class Tool {
  constructor(
    readonly options: QuorumtoolOptions,
    readonly io: QuorumtoolIo,
    readonly cluster: QuorumtoolCluster,
    readonly ownNodeId: number,
  ) {}

  /** @param provider the quorum provider, or null if none is configured */
  async run(provider: string | null): Promise<number> {
    switch (this.options.command) {
      case "list":
        return this.#list(provider);
      case "status":
        return this.#status(provider);
      case "monitor":
        return this.#monitor(provider);
      case "watch":
        return this.#watch(provider);
      case "history":
        return this.#history();
      case "setVotes":
        this.#requireVotequorum(provider, "set a node's votes");
        await this.#setVotes();
        break;
      case "setExpected":
        this.#requireVotequorum(provider, "set the expected votes");
        await this.#setExpectedVotes();
        break;
      case "setExtraInformation":
        this.#requireVotequorum(provider, "keep a device's extra information");
        await this.#setExtraInformation();
        break;
      case "unregisterDevice":
        this.#requireVotequorum(provider, "unregister a device");
        await this.#unregisterDevice();
    }
    if (this.options.json) this.io.stdout(SUCCESS_JSON);
    return 0;
  }

  async #list(provider: string | null): Promise<number> {
    const report = await this.#report(provider, await this.#present());
    this.#print(membershipText(report, this.options), membershipJson(report, this.options));
    return 0;
  }

  async #status(provider: string | null): Promise<number> {
    const present = await this.#present();
    // The C tool calls votequorum even when it is not loaded, and fails with this code.
    if (provider === null && !this.options.json)
      throw new ToolFailure(
        "There are no votes to show, because quorum.provider is not set: CS_ERR_BAD_HANDLE",
        "CS_ERR_BAD_HANDLE",
      );
    await this.#show(provider, present);
    if (provider === null) return 1;
    return present.quorate ? 0 : EXIT_NOT_QUORATE;
  }

  async #monitor(provider: string | null): Promise<number> {
    if (provider === null) return this.#status(null);
    const { signal } = this.io;
    const tracking = this.cluster.quorum.track(signal === undefined ? {} : { signal });
    const events = await this.#attempt("Cannot track changes of the quorum state", tracking);
    try {
      for await (const event of events.events(signal === undefined ? {} : { signal })) {
        if (event.type !== "quorum") continue;
        await this.#show(provider, event);
        if (!this.options.json) this.io.stdout("\n");
      }
    } catch (error) {
      if (signal?.aborted === true) return 0;
      if (!(error instanceof CsError)) throw error;
      throw new ToolFailure(`Cannot read the quorum state: ${error.code}`, error.code);
    } finally {
      await events.close();
    }
    return 1;
  }

  async #watch(provider: string | null): Promise<number> {
    if (provider === null)
      throw new ToolFailure(
        "There is nothing to watch, because quorum.provider is not set",
        "CS_ERR_NOT_SUPPORTED",
      );
    if (!this.options.watchesQuorum) this.#requireVotequorum(provider, "keep a device's extra information");
    const watchesExtraInformation = this.options.watchesExtraInformation && provider === VOTEQUORUM;
    const { signal } = this.io;
    await watch(
      this.cluster,
      { ...this.options, watchesExtraInformation },
      (text) => this.io.stdout(text),
      signal,
    );
    return signal?.aborted === true ? 0 : 1;
  }

  async #history(): Promise<number> {
    const history = await this.#attempt(
      "Cannot read the membership history",
      this.cluster.membershipHistory(),
    );
    if (history === null)
      throw new ToolFailure("This daemon does not keep a membership history", "CS_ERR_NOT_SUPPORTED");
    this.#print(historyText(history, await this.cluster.nodelist()), historyJson(history));
    return 0;
  }

  async #setExpectedVotes(): Promise<void> {
    const change = this.cluster.votequorum.setExpectedVotes(this.options.votes);
    await this.#attempt(`Cannot change the expected votes to ${this.options.votes}`, change);
  }

  async #setVotes(): Promise<void> {
    const { votequorum } = this.cluster;
    const { votes } = this.options;
    const nodeId = this.options.nodeId ?? (await this.#own()).nodeId;
    const change = votequorum.setVotes(nodeId, votes);
    await this.#attempt(`Cannot give ${votes} votes to node ${nodeId}`, change);
  }

  #setExtraInformation(): Promise<void> {
    return attempt(
      () => this.cluster.votequorum.setExtraInformation(this.options.extraInformation),
      (error) => extraInformationFailure("Cannot set the extra information", error),
    );
  }

  async #unregisterDevice(): Promise<void> {
    const { device } = await this.#attempt("Cannot read the state of the quorum device", this.#own());
    if (!device.registered) return;
    const change = this.cluster.votequorum.unregisterDevice(device.name);
    await this.#attempt("Cannot unregister the quorum device", change);
  }

  async #show(provider: string | null, present: QuorumChange): Promise<void> {
    const quarantines = await this.#attempt(
      "Cannot read which nodes are quarantined",
      this.cluster.quarantines(),
    );
    const report = {
      ...(await this.#report(provider, present)),
      ...(quarantines.length > 0 && { quarantines }),
    };
    this.#print(statusText(report, this.options), statusJson(report, this.options));
  }

  /** Returns the current quorum state. */
  async #present(): Promise<QuorumChange> {
    const tracking = await this.#attempt(
      "Cannot track changes of the quorum state",
      this.cluster.quorum.track(),
    );
    return this.#attempt("Cannot read the quorum state", presentQuorum(tracking));
  }

  async #report(provider: string | null, { quorate, ringId, view }: QuorumChange): Promise<QuorumReport> {
    const own =
      provider === VOTEQUORUM ? await this.#attempt("Cannot read the votes of this node", this.#own()) : null;
    // Look up all nodes in parallel, because an unresponsive resolver costs seconds for each name.
    const [votes, names] = await Promise.all([
      Promise.all(
        view.map((nodeId) => (own === null || nodeId === own.nodeId ? own : this.#information(nodeId))),
      ),
      nodeNames(this.cluster.names, view, this.options),
    ]);
    for (const { warning } of names) if (warning !== null) this.io.stderr(errorLine(warning));
    const extras = await Promise.all(votes.map((one) => this.#extraInformation(one)));
    const nodes = view.map(
      (nodeId, at): ReportedNode => ({
        nodeId,
        name: names[at]!.name,
        votes: votes[at] ?? null,
        extraInformation: extras[at] ?? null,
      }),
    );
    return { date: this.io.now(), provider, quorate, ringId, ownNodeId: this.ownNodeId, own, nodes };
  }

  #own(): Promise<VoteInformation> {
    return this.cluster.votequorum.information();
  }

  /** Returns a node's vote information, or null if the node has left in the meantime. */
  async #information(nodeId: number): Promise<VoteInformation | null> {
    try {
      return await this.cluster.votequorum.information(nodeId);
    } catch (error) {
      if (!(error instanceof CsError)) throw error;
      this.io.stderr(errorLine(`Cannot read the votes of node ${nodeId}`));
      return null;
    }
  }

  /** Returns null if the node has no extra information. As in C, a refusal leaves the information out. */
  async #extraInformation(votes: VoteInformation | null): Promise<Uint8Array | null> {
    if (votes === null || !votes.device.registered || !votes.device.hasExtraInformation) return null;
    try {
      return await this.cluster.votequorum.extraInformation(votes.nodeId);
    } catch (error) {
      if (!(error instanceof CsError)) throw error;
      return null;
    }
  }

  #requireVotequorum(provider: string | null, action: string): void {
    if (provider !== VOTEQUORUM)
      throw new ToolFailure(
        `Only the provider corosync_votequorum can ${action}, but the daemon uses ${provider ?? "none"}`,
        "CS_ERR_NOT_SUPPORTED",
      );
  }

  #print(text: string, json: string): void {
    this.io.stdout(this.options.json ? `${json}\n` : text);
  }

  /** @throws ToolFailure whose message is `what` followed by the name of the CsError */
  #attempt<T>(what: string, answer: Promise<T>): Promise<T> {
    return attempt(
      () => answer,
      ({ code }) => `${what}: ${code}`,
    );
  }
}

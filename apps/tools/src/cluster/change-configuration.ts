import { setTimeout as sleep } from "node:timers/promises";
import {
  describeRolloutReasons,
  type EncryptedKeys,
  NOT_ACCEPTED,
  type NodeVote,
  type Proposal,
  type RolloutClient,
  type RolloutOutcome,
  type RolloutState,
  rollout,
} from "@corosync/cfg/internal";
import { type Cluster, CsError } from "@corosync/client";
import {
  configVersion,
  disklessWatchdogS,
  isSbdInUse,
  keepHighestNodeId,
  withConfigVersion,
} from "@corosync/config/internal";
import { generateAuthkey } from "@corosync/crypto";
import { DEFAULT_AUTHKEY_BYTES, encryptAuthkey, fillSystemRandom } from "@corosync/crypto/internal";
import { readVoteSituation } from "../exporter/vote-situation.ts";
import { isProxmoxHost } from "../proxmox.ts";
import { ChangeError } from "./change-error.ts";
import {
  type ChangePlan,
  changesOnlyNodes,
  keyRotationErrors,
  type PlanOptions,
  planChange,
} from "./change-plan.ts";
import { checkEditable } from "./file-encoding.ts";
import { changesLinks, linkMoveAdvice } from "./link-plan.ts";
import { notAcceptedText } from "./remote-config.ts";
import { parseText } from "./setting-changes.ts";

/** How long the ring must hold with the new file. A change of the nodelist does not touch the members' links. */
const HOLD_MS = 2000;
const NODELIST_HOLD_MS = 100;
/** How long to wait for another change to end, which includes its rollback, and the longest pause between attempts. */
const BUSY_TIMEOUT_MS = 40_000;
const BUSY_PAUSE_MS = 200;
/** How long the daemon may take to answer a request that needs no ring, and how often it is asked one. */
export const ANSWER_TIMEOUT_MS = 15_000;
const PING_INTERVAL_MS = 1000;
/** `config_version` has 64 bits and can never be lowered, so a file may not jump into the upper half. */
const VERSION_JUMP_MAX = 2n ** 63n - 1n;

/** What to change, and how. */
export interface ChangeOptions extends PlanOptions {
  /**
   * Returns the new text of corosync.conf for the text that the cluster runs with. It is called again if another change
   * comes first. `config_version` is raised unless it has done so, and `nodelist.highest_nodeid` is kept.
   */
  readonly edit: (text: string) => string;
  /** Makes the change in spite of the hazards of its plan. */
  readonly force?: boolean;
  /** Only has the file checked. */
  readonly dryRun?: boolean;
  /** Receives the plan of a change that all nodes would accept, and again if it has had to be altered. */
  readonly show?: (plan: ChangePlan) => void;
  /** Asks whether to make the change that was shown. By default it is made. */
  readonly confirm?: () => Promise<boolean>;
  readonly signal?: AbortSignal;
}

/** A change that was made, or that was not needed. */
export interface ChangeResult {
  /** Whether the file differs from the one before. After a dry run: whether it would. */
  readonly changed: boolean;
  /** The text of the new file, with its `config_version`. */
  readonly text: string;
  /** The names of the running members that did not get the file, to which it must be copied by hand. */
  readonly copyTo: readonly string[];
}

/**
 * Changes corosync.conf on all nodes or on none, and resolves when the members run with it. The daemons carry the change
 * out, and finish it or roll it back by themselves if this process ends.
 *
 * @param cluster the connection to this node's daemon, made as root
 * @throws ChangeError; CsError when the daemon does not answer; the signal's reason when it aborts
 */
export async function changeConfiguration(
  cluster: Cluster,
  options: ChangeOptions,
): Promise<ChangeResult & { readonly plan: ChangePlan }> {
  const change = new Change(cluster, options);
  for (;;) {
    const result = await change.attempt();
    if (typeof result !== "string") return result;
    if (performance.now() > change.deadlineMs)
      throw new ChangeError(
        "busy",
        `Nothing was changed, because ${result}. Try again, or run corosync-doctor.`,
      );
    // At random, so that two commands do not keep getting in each other's way.
    await sleep(Math.random() * BUSY_PAUSE_MS, undefined, { signal: change.signal });
  }
}

class Change {
  readonly signal: AbortSignal;
  deadlineMs = performance.now() + BUSY_TIMEOUT_MS;
  readonly #service: RolloutClient;
  /** The plan that has been shown and confirmed, as JSON. */
  #agreed = "";
  /** The digest of the cluster's file when this change began. */
  #firstDigest: string | null = null;
  readonly #cluster: Cluster;
  readonly #options: ChangeOptions;

  constructor(cluster: Cluster, options: ChangeOptions) {
    this.#cluster = cluster;
    this.#options = options;
    this.signal = options.signal ?? new AbortController().signal;
    this.#service = cluster.service(rollout);
  }

  /** Plans the change and makes it. Returns a text that says why, if it has to be planned again. */
  async attempt(): Promise<(ChangeResult & { readonly plan: ChangePlan }) | string> {
    const cluster = this.#cluster;
    const options = this.#options;
    const state = await this.#whileAnswering((signal) => this.#state(signal));
    this.#firstDigest ??= state.stamp.digest;
    if (state.ring === 0) return "another change is in progress, or the membership keeps changing";
    if (!options.isWholeFile) await checkEditable(state);
    // C Corosync refuses a file that begins with a byte order mark.
    const edited = options.edit(state.text).replace(/^\ufeff/, "");
    const least = BigInt(state.highestVersion) + 1n;
    const given = parseText(edited).u64("totem.config_version") ?? 0n;
    const text = keepHighestNodeId(state.text, given < least ? withConfigVersion(edited, least) : edited);
    const next = parseText(text);
    const version = next.u64("totem.config_version") ?? 0n;
    if (version > least && version > VERSION_JUMP_MAX)
      throw new ChangeError(
        "invalid",
        `config_version ${version} is too high: it can never be lowered, and leaves no room for later changes. Set config_version to ${least}, or leave it out.`,
      );
    const situation = await this.#whileAnswering((signal) => readVoteSituation(cluster, signal));
    const proposal = { text, base: state.stamp, ring: state.ring, holdMs: 0, needsQuorum: false };
    const checked = await this.#propose({
      ...proposal,
      replaces: [],
      isDryRun: true,
      ...(options.rotatesKey && { keys: {} }),
    });
    if (checked.result !== "checked" && checked.result !== "refused")
      return describeRolloutReasons(checked.reasons);
    if (checked.votes.length === 0) throw refusal(checked);

    const { votes } = checked;
    const isOvertaken = options.isWholeFile === true && state.stamp.digest !== this.#firstDigest;
    const isProxmox = await isProxmoxHost();
    const plan = planChange({
      ...options,
      state,
      edited,
      text,
      next,
      votes,
      situation,
      isOvertaken,
      isProxmox,
      sbdWatchdogS: (await isSbdInUse()) ? await disklessWatchdogS() : null,
    });
    checkAccepted(votes, plan);
    const copyTo = await this.#whileAnswering((signal) => this.#copyTo(plan, signal));
    const result = { changed: plan.changed, text: plan.text, copyTo, plan };
    if (!plan.changed) return result;
    const errors = options.rotatesKey ? keyRotationErrors(plan) : [];
    if (errors.length > 0) throw new ChangeError("refused", ["Nothing was changed.", ...errors].join("\n"));
    if (checked.result === "refused")
      throw refusal(checked, plan, linkMoveAdvice(parseText(state.text), plan.changes, votes));
    const review = await this.#review(plan);
    // The daemons notice other changes while the user reads the plan, but not the failure of a link.
    if (review === "asked" && changesLinks(plan.changes)) return await this.attempt();
    if (options.dryRun) return result;

    const holdMs = changesOnlyNodes(plan.changes) ? NODELIST_HOLD_MS : HOLD_MS;
    const needsQuorum = situation !== null && (plan.quorum?.after.quorate ?? plan.hazards.length === 0);
    const replaces = votes.map(({ diskDigest }) => diskDigest);
    const advice = options.rotatesKey ? KEY_ADVICE : FILE_ADVICE;
    const outcome = await this.#propose({
      ...proposal,
      replaces,
      isDryRun: false,
      holdMs,
      needsQuorum,
      ...(options.rotatesKey && { keys: newKeyFor(votes) }),
    }).catch((cause: unknown) => {
      if (cause instanceof ChangeError)
        throw uncertain("the daemon on this node is not responding", advice, cause);
      if (!(cause instanceof CsError) || cause.code !== "CS_ERR_LIBRARY") throw cause;
      throw uncertain("the daemon on this node has stopped", advice, cause);
    });
    const reason = describeRolloutReasons(outcome.reasons, nameIn(plan));
    if (outcome.result === "busy") return reason;
    if (outcome.result === "refused") throw refusal(outcome, plan);
    if (outcome.result === "unknown") throw uncertain(reason, advice);
    if (outcome.result === "rolled-back")
      throw new ChangeError(
        "rolled-back",
        `The change was rolled back and the nodes keep the old ${options.rotatesKey ? "key" : "file"}, because ${reason}.`,
      );
    if (outcome.reasons.length > 0)
      throw new ChangeError(
        "unknown",
        options.rotatesKey
          ? `The cluster has the new key, but ${reason}. ${KEY_ADVICE}`
          : `The cluster has the new file, but ${reason}. See the log of that node.`,
      );
    return result;
  }

  #propose(proposal: Proposal): Promise<RolloutOutcome> {
    return this.#whileAnswering((signal) => this.#service.propose(proposal, signal));
  }

  /**
   * Waits for a request as long as the daemon answers others. A change has no useful time limit: its rollback can take
   * minutes. @throws ChangeError `no-answer`
   */
  async #whileAnswering<T>(request: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const ended = new AbortController();
    const signal = AbortSignal.any([this.signal, ended.signal]);
    const watch = async (): Promise<never> => {
      const message =
        "Nothing was changed, because the daemon on this host is not responding. Run corosync-doctor.";
      const timer = setTimeout(() => ended.abort(new ChangeError("no-answer", message)), ANSWER_TIMEOUT_MS);
      try {
        for (;;) {
          await sleep(PING_INTERVAL_MS, undefined, { signal });
          await this.#cluster.cmap.find("totem.version", signal);
          timer.refresh();
        }
      } finally {
        clearTimeout(timer);
      }
    };
    // Whatever ends the watch, such as a closed connection, ends the request too.
    watch().catch(() => undefined);
    try {
      return await request(signal);
    } finally {
      ended.abort();
    }
  }

  /** Returns whether the user was asked just now. @throws ChangeError unless the change may be made */
  async #review(plan: ChangePlan): Promise<"asked" | "agreed"> {
    const { show, confirm, force, dryRun } = this.#options;
    if (JSON.stringify(plan) === this.#agreed) return "agreed";
    show?.(plan);
    if (plan.hazards.length > 0 && !force) {
      const lines = ["Nothing was changed.", ...plan.hazards, "Add --force to make the change anyway."];
      throw new ChangeError("refused", lines.join("\n"));
    }
    const askedMs = performance.now();
    const asks = !dryRun && confirm !== undefined;
    if (asks && !(await confirm())) throw new ChangeError("declined", "Nothing was changed.");
    this.deadlineMs += performance.now() - askedMs;
    this.#agreed = JSON.stringify(plan);
    return asks ? "asked" : "agreed";
  }

  /** The members that cannot take the file, unless their `config_version` shows that they have it. */
  async #copyTo({ nodes, text }: ChangePlan, signal: AbortSignal): Promise<readonly string[]> {
    const names: string[] = [];
    for (const { name, nodeId } of nodes.filter(({ state }) => state === "by-hand")) {
      const version = await this.#cluster.cmap.find(`runtime.members.${nodeId}.config_version`, signal);
      if (version?.value !== configVersion(text)) names.push(name);
    }
    return names;
  }

  async #state(signal: AbortSignal): Promise<RolloutState> {
    const cluster = this.#cluster;
    try {
      return await this.#service.state(signal);
    } catch (cause) {
      if (!(cause instanceof CsError)) throw cause;
      if (cause.code === "CS_ERR_ACCESS")
        throw new ChangeError("denied", "Only root may change the cluster's configuration.", { cause });
      if (cause.code !== "CS_ERR_LIBRARY" && cause.code !== "CS_ERR_NOT_EXIST") throw cause;
      const isC = (await cluster.membershipHistory(signal)) === null;
      throw new ChangeError("unsupported", isC ? C_DAEMON : NOT_AUTHENTICATED, { cause });
    }
  }
}

const BY_HAND = 'edit corosync.conf on every node and run "corosync-cfgtool -R".';
const C_DAEMON = `This node runs C Corosync, which cannot distribute corosync.conf to the other nodes. Run the command on another node, or ${BY_HAND}`;
const NOT_AUTHENTICATED =
  "The daemon will not distribute corosync.conf, because it was started without packet authentication, so anyone on the " +
  `network could send a forged file. Set totem.crypto_hash and restart the daemons, or ${BY_HAND}`;

const FILE_ADVICE =
  "If any node has installed the new file, all nodes will get that file when they are in one ring again. After that, repeat this command.";
const KEY_ADVICE =
  "Compare the authkey of all nodes with sha256sum. On each node whose key differs, copy the key from a quorate node and restart the " +
  "daemon. Then repeat this command.";

/** Makes a key, and encrypts it for each node that has voted. */
function newKeyFor(votes: readonly NodeVote[]): EncryptedKeys {
  const key = generateAuthkey(DEFAULT_AUTHKEY_BYTES, fillSystemRandom);
  const recipients = votes.flatMap(({ publicKey }) => publicKey ?? []);
  return Object.fromEntries(recipients.map((recipient) => [recipient, encryptAuthkey(key, recipient)]));
}

/** @throws ChangeError `refused`, even for a change that is forced or changes nothing, if a member accepts no files */
function checkAccepted(votes: readonly NodeVote[], plan: ChangePlan): void {
  const names = votes.filter(({ error }) => error === NOT_ACCEPTED).map(({ nodeId }) => nameIn(plan)(nodeId));
  if (names.length > 0) throw new ChangeError("refused", `Nothing was changed. ${notAcceptedText(names)}`);
}

function refusal(
  { reasons, votes }: RolloutOutcome,
  plan?: ChangePlan,
  advice: readonly string[] = [],
): ChangeError {
  const errors = votes.flatMap(({ nodeId, error }) =>
    error === null ? [] : `${nameIn(plan)(nodeId)}: ${error}`,
  );
  return new ChangeError(
    "refused",
    [
      `Nothing was changed, because ${describeRolloutReasons(reasons, nameIn(plan))}.`,
      ...errors,
      ...advice,
    ].join("\n"),
  );
}

function uncertain(reason: string, advice: string, cause?: unknown): ChangeError {
  return new ChangeError("unknown", `The outcome is not known, because ${reason}. ${advice}`, { cause });
}

/** The daemons know each other by id. */
function nameIn(plan: ChangePlan | undefined): (nodeId: number) => string {
  return (id) => plan?.nodes.find(({ nodeId }) => nodeId === id)?.name ?? `node ${id}`;
}

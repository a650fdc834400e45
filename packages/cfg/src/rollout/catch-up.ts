import { CodecError } from "@corosync/codec";
import type { ServiceHost } from "@corosync/engine";
import type { OutOfBandChannel } from "@corosync/virtual-synchrony/internal";
import { NOT_ACCEPTED, type RolloutEnvironment, refusalToTransfer, type StampedFile } from "./environment.ts";
import {
  DECLINE,
  decodeJson,
  encodeJson,
  FILE_BYTES_MAX,
  type FileStamp,
  type MemberStatus,
  STAMP,
  supersedes,
} from "./messages.ts";

const OFFER_INTERVAL_MS = 500;
/** How long a node with an old `config_version` waits for the newer file. It outlasts the trial of a change. */
const WAIT_MS = 30_000;
/** After this time a file that could not be used is tried again, since a missing key file may have been copied. */
const RETRY_MS = 30_000;

/**
 * Brings the newest committed corosync.conf to nodes that have missed it. A node that runs with a committed file offers
 * it to every listed node that is not known to have it. A node whose own file it supersedes fetches it.
 *
 * Offers and files go beside the ring, because a node that has missed the addition of another cannot be in a ring with it.
 * Files that were written by hand, or that are only being tried, are never offered.
 *
 * A node gives up only the file that it last committed, or one whose replacement by this very file it has voted for.
 * Any other may be from an administrator or a configuration manager. The difference is then logged as a conflict.
 * A node whose file does not allow its replacement declines every offer, but still offers its own committed file.
 */
export class CatchUp {
  #members: readonly number[] = [];
  /** The members that need no offer, because they have the file, declined it, or do not run this service. */
  #settled = new Set<number>();
  #others: readonly number[] = [];
  #cancelOffers: () => void = () => undefined;
  readonly #channel: OutOfBandChannel;
  /** The nodes from which a file is being fetched. Each that offers one is asked, since some may not hear this node. */
  readonly #sources = new Set<number>();
  #isStopped = false;
  #refused: { readonly digest: string; readonly atMs: number } | null = null;
  /** The digests of both files in the difference that was last logged, by node. */
  readonly #differences = new Map<number, string>();
  #isAdopting = false;
  /** Makes the node exit if its `config_version` is still lower than a member's. */
  #exitIfOutdated: (() => void) | null = null;
  readonly #host: ServiceHost;
  readonly #environment: RolloutEnvironment;
  readonly #isChanging: () => boolean;

  /** @param isChanging whether the node takes part in a change, during which it ignores offers */
  constructor(host: ServiceHost, environment: RolloutEnvironment, isChanging: () => boolean) {
    this.#host = host;
    this.#environment = environment;
    this.#isChanging = isChanging;
    this.#channel = environment.channel();
    this.#on("offer", (nodeId, json) => this.#offered(nodeId, decodeJson(0, json, STAMP)));
    this.#on("decline", (nodeId, json) => {
      const isOffered = decodeJson(0, json, DECLINE).digest === this.#offeredFile?.stamp.digest;
      if (isOffered && this.#members.includes(nodeId)) this.#settled.add(nodeId);
    });
    this.#serve();
  }

  /** Stops offering, serving and taking files. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Whether a received file is being installed. */
  get isBusy(): boolean {
    return this.#isAdopting;
  }

  /** Takes over the exit of a node that has met members with a higher `config_version`. */
  deferExit(exitIfOutdated: () => void): void {
    this.#exitIfOutdated = exitIfOutdated;
    this.#host.setTimer(WAIT_MS, () => this.#endWait());
  }

  /** Called when a ring has synchronized, with the status of each member that runs this service. */
  synchronized(members: readonly number[], statuses: ReadonlyMap<number, MemberStatus>): void {
    const own = this.#environment.store.running.stamp;
    this.#members = members;
    this.#others = members.filter((id) => !statuses.has(id));
    const current = [...statuses].filter(([, { running }]) => !needsOffer(running, own)).map(([id]) => id);
    this.#settled = new Set([...this.#others, ...current]);
    for (const [id, { running }] of statuses) this.#logDifference(id, running);
    const mayGetFile =
      this.#environment.acceptsFiles() &&
      [...statuses.values()].some(({ running, change }) => change !== null || this.#wants(running));
    if (!mayGetFile && !this.#isAdopting) this.#endWait();
    this.#offer();
  }

  /** Called when the node runs with another committed file. */
  committed(): void {
    this.#settled = new Set(this.#others);
    this.#offer();
  }

  /** Called during a reload. The members may load other files now, and an offer shows them any conflict. */
  reloading(): void {
    // A transfer that has begun must not go on if the reload weakens the ring's protection.
    this.#serve();
    this.#cancelOffers();
    this.#cancelOffers = this.#host.setTimer(OFFER_INTERVAL_MS, () => this.committed());
  }

  #on(kind: "offer" | "decline", handle: (nodeId: number, json: Uint8Array) => void): void {
    this.#channel.on(kind, (nodeId, json) => {
      try {
        if (this.#mayTransfer) handle(nodeId, json);
      } catch (error) {
        if (!(error instanceof CodecError)) throw error;
        this.#host.logRarely(
          "warning",
          `datagram ${nodeId}`,
          `Malformed message from node ${nodeId}: ${error.message}`,
        );
      }
    });
  }

  #serve(): void {
    this.#channel.serve("configuration", (done) => {
      const file = this.#offeredFile;
      if (file !== null) done(new TextEncoder().encode(file.text));
    });
  }

  get #mayTransfer(): boolean {
    return !this.#isStopped && this.#environment.protection() !== "none";
  }

  get #offeredFile(): StampedFile | null {
    if (this.#isStopped) return null;
    const file = this.#environment.store.running;
    return file.stamp.sequence > 0 && refusalToTransfer(this.#environment, file.text) === null ? file : null;
  }

  /** The digests of the files on this node's disk that another node's file may replace. */
  #replaceable(theirs: FileStamp): readonly string[] {
    const { running, staged } = this.#environment.store;
    if (theirs.sequence === 0 || theirs.digest === running.stamp.digest) return [];
    return [
      ...(supersedes(theirs, running.stamp) ? [running.stamp.digest, theirs.digest] : []),
      ...(staged?.digest === theirs.digest ? [staged.replaces] : []),
    ];
  }

  #wants(theirs: FileStamp): boolean {
    return this.#environment.acceptsFiles() && this.#replaceable(theirs).length > 0;
  }

  /** Logs why this node keeps its file, if another node's file is newer or conflicts with it. */
  #logDifference(nodeId: number, theirs: FileStamp): void {
    if (this.#wants(theirs)) return;
    const { path, running } = this.#environment.store;
    if (this.#replaceable(theirs).length === 0) {
      if (this.#isConflict(theirs)) this.#logConflict(nodeId, theirs);
    } else if (this.#isNewDifference(nodeId, running.stamp, theirs))
      this.#host.log(
        "warning",
        `The newer file of node ${nodeId} is not accepted, because this node's ${NOT_ACCEPTED}. Copy ${path} from node ${nodeId}`,
      );
  }

  /** Returns true only the first time in a row that a node differs from this node by these two files. */
  #isNewDifference(nodeId: number, own: FileStamp, theirs: FileStamp): boolean {
    if (this.#differences.get(nodeId) === own.digest + theirs.digest) return false;
    this.#differences.set(nodeId, own.digest + theirs.digest);
    return true;
  }

  /** Nodes that have never committed a file may differ, as in C. */
  #isConflict(theirs: FileStamp): boolean {
    const own = this.#environment.store.running.stamp;
    if (own.digest === theirs.digest || own.sequence + theirs.sequence === 0) return false;
    return !supersedes(own, theirs);
  }

  #logConflict(nodeId: number, theirs: FileStamp, own = this.#environment.store.running.stamp): void {
    if (!this.#isNewDifference(nodeId, own, theirs)) return;
    const provenance = ({ sequence }: FileStamp) =>
      sequence > 0 ? "by corosync-cluster" : "outside a corosync-cluster rollout";
    this.#host.log(
      "warning",
      `Conflict: ${this.#environment.store.path} was written ${provenance(own)}, and differs from the file of node ` +
        `${nodeId}, which was written ${provenance(theirs)}. This node's file is not replaced`,
    );
  }

  #offer(): void {
    this.#cancelOffers();
    if (this.#environment.store.running.stamp.sequence === 0) return;
    const peers = this.#environment.peers().filter((id) => !this.#settled.has(id));
    if (peers.length === 0) return;
    const file = this.#offeredFile;
    if (file !== null) for (const id of peers) this.#channel.send(id, "offer", encodeJson(0, file.stamp));
    this.#cancelOffers = this.#host.setTimer(OFFER_INTERVAL_MS, () => this.#offer());
  }

  #offered(nodeId: number, stamp: FileStamp): void {
    if (this.#isAdopting || this.#isChanging()) return;
    const { store } = this.#environment;
    const own = store.running.stamp;
    const { digest } = stamp;
    if (!this.#wants(stamp)) {
      this.#logDifference(nodeId, stamp);
      this.#channel.send(nodeId, "decline", encodeJson(0, { digest }));
      if (digest !== own.digest || stamp.sequence <= own.sequence || !this.#environment.acceptsFiles())
        return;
      // This node got the same file in another way, for example when it joined. Now it can pass it on.
      store.markCommitted(stamp.sequence);
      this.committed();
      return;
    }
    if (this.#sources.has(nodeId) || !this.#mayAdopt(stamp)) return;
    this.#sources.add(nodeId);
    this.#channel.fetch(nodeId, "configuration", (bytes) => {
      this.#sources.delete(nodeId);
      if (bytes === null || !this.#mayAdopt(stamp)) return;
      const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
      if (bytes.length <= FILE_BYTES_MAX && store.digest(text) === digest)
        this.#adopt(nodeId, { text, stamp });
    });
  }

  #mayAdopt(stamp: FileStamp): boolean {
    if (this.#refused?.digest === stamp.digest && this.#host.nowMs() - this.#refused.atMs < RETRY_MS)
      return false;
    return this.#mayTransfer && !this.#isAdopting && !this.#isChanging() && this.#wants(stamp);
  }

  #adopt(nodeId: number, { text, stamp }: StampedFile): void {
    const host = this.#host;
    const { store } = this.#environment;
    const what = `corosync.conf with config_version ${stamp.version} from node ${nodeId}`;
    const giveUp = () => {
      this.#isAdopting = false;
      this.#refused = { digest: stamp.digest, atMs: host.nowMs() };
      this.#endWait();
    };
    const unless = (next: () => void) => (error: string | null) => {
      if (error === null) {
        next();
        return;
      }
      host.log("error", `Could not adopt ${what}: ${error}`);
      giveUp();
    };
    const loaded = unless(() => {
      this.#isAdopting = false;
      host.log("notice", `Adopted ${what}`);
      this.committed();
    });
    const installed = unless(() => store.load(text, loaded));
    const staged = unless(() => store.install({ text, stamp }, null, installed));
    this.#isAdopting = true;
    store.check(text, ({ error, nodeIds, diskDigest }) => {
      const checked = unless(() => store.stage(text, diskDigest, staged));
      if (this.#replaceable(stamp).includes(diskDigest))
        checked(error ?? (nodeIds === null ? "the file does not list this node" : null));
      else {
        this.#logConflict(nodeId, stamp, { ...store.running.stamp, digest: diskDigest, sequence: 0 });
        giveUp();
      }
    });
  }

  #endWait(): void {
    const exitIfOutdated = this.#exitIfOutdated;
    this.#exitIfOutdated = null;
    exitIfOutdated?.();
  }
}

function needsOffer(theirs: FileStamp, own: FileStamp): boolean {
  return own.digest === theirs.digest ? own.sequence > theirs.sequence : !supersedes(theirs, own);
}

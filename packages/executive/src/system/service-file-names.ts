/**
 * The names of a service's files. A service has a record, `service_NAME_NODEID@CLUSTER`, and a journal or a snapshot,
 * whose names add `.journal` and `.snapshot`. CLUSTER stands for the cluster identity. A node without an identity omits `@CLUSTER`.
 *
 * The identity keeps the data of two clusters apart when a host moves from one to the other. It comes from the
 * configuration, because the files cannot show which cluster is meant: two retired hosts next to one production host
 * look exactly like two production hosts next to one from staging.
 */
import { createHash } from "node:crypto";
import type { OtherFile } from "@corosync/engine";

export const JOURNAL_SUFFIX = ".journal";
/** Follows `JOURNAL_SUFFIX` in the name of the journal from before the last snapshot. */
export const PREVIOUS_SUFFIX = ".previous";
export const SNAPSHOT_SUFFIX = ".snapshot";
/** An identity that is used in a file name as it is. Its length keeps the longest name far below 255 bytes. */
const PLAIN_IDENTITY = /^[\w-]{1,48}$/;
const SHORTENED_CHARACTERS = 32;
const DIGEST_CHARACTERS = 16;
/** The part of a file name that follows `service_NAME_`. */
const NAME_END = /^(?<nodeId>\d+)(?<cluster>@[^.]+)?(?<snapshot>\.snapshot|\.journal)?$/;

/** The node whose files these are. */
export interface FileOwner {
  readonly nodeId: number;
  /**
   * The identity of the node's cluster, followed by the former identities whose files the node renames at startup.
   * The list is empty if the cluster has no identity.
   */
  readonly clusterIdentities: readonly string[];
}

/** The names of one service's files on one node. */
export class ServiceFileNames {
  /** The name of the record. */
  readonly record: string;
  /** The names that the record has under each former identity, and lastly under none. */
  readonly formerRecords: readonly string[];
  readonly #prefix: string;
  readonly #cluster: string;

  constructor(service: string, { nodeId, clusterIdentities }: FileOwner) {
    const [cluster = "", ...formerClusters] = new Set([...clusterIdentities.map(clusterPart), ""]);
    this.#prefix = `service_${encodeURIComponent(service)}_`;
    this.#cluster = cluster;
    this.record = this.#prefix + nodeId + cluster;
    this.formerRecords = formerClusters.map((former) => this.#prefix + nodeId + former);
  }

  /** Picks the files of this service that have another node id or cluster identity. */
  otherFilesAmong(names: readonly string[]): OtherFile[] {
    return names.flatMap((name) => {
      const isOwn = ["", JOURNAL_SUFFIX, SNAPSHOT_SUFFIX].some((suffix) => name === this.record + suffix);
      if (isOwn || !name.startsWith(this.#prefix)) return [];
      const { nodeId, cluster = "", snapshot } = NAME_END.exec(name.slice(this.#prefix.length))?.groups ?? {};
      if (nodeId === undefined) return [];
      return {
        name,
        nodeId: Number(nodeId),
        isForeign: cluster !== this.#cluster,
        isSnapshot: snapshot !== undefined,
      };
    });
  }
}

/**
 * Returns `@` and the identity. A cluster name can be long and contain any character, so such a name is simplified and
 * gets a digest that keeps it unique: `eu/west` becomes `@eu_west~` and 16 hexadecimal digits.
 */
function clusterPart(identity: string): string {
  if (PLAIN_IDENTITY.test(identity)) return `@${identity}`;
  const readable = identity.replace(/[^\w-]/g, "_").slice(0, SHORTENED_CHARACTERS);
  return `@${readable}~${createHash("sha256").update(identity).digest("hex").slice(0, DIGEST_CHARACTERS)}`;
}

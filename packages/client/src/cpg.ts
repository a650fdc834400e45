import { CpgGroup, type CpgGroupOptions, type CpgMember, type GroupName } from "@corosync/cpg";
import { type GroupEntry, iterateGroups, readLocalNodeId, readMembership } from "@corosync/cpg/internal";
import type { ServiceConnector } from "@corosync/engine";
import { BOOLEAN, checkOptions, SIGNAL, STRING_OR_BYTES } from "@corosync/support";

/** Options of `join`. */
export interface CpgJoinOptions extends CpgGroupOptions {
  /**
   * The process id to join with. Defaults to `process.pid`. On each node, a pid can be a member of a given group only
   * once.
   */
  readonly pid?: number;
  readonly signal?: AbortSignal;
}

/** Options of `groups`. */
export interface GroupListOptions {
  /** If set, only the members of this group are listed. */
  readonly group?: GroupName;
  /** If true, each group is listed once, with 0 as its node id and pid. Ignored if `group` is set. */
  readonly namesOnly?: boolean;
  readonly signal?: AbortSignal;
}

/** The client for closed process groups (CPG), available as `cluster.cpg`. It joins groups and lists their members. */
export class Cpg {
  readonly #connector: ServiceConnector;

  constructor(connector: ServiceConnector) {
    this.#connector = connector;
  }

  /**
   * Joins a group, and resolves when this process is a member. The group's first event is this process's own join.
   *
   * @throws CsError CS_ERR_EXIST if this process is already a member, or CS_ERR_NAME_TOO_LONG if the name exceeds 128
   *   bytes
   */
  join(name: GroupName, options: CpgJoinOptions = {}): Promise<CpgGroup> {
    return CpgGroup.join(this.#connector, name, { ...options, pid: options.pid ?? process.pid });
  }

  /** Returns the members of a group, sorted by node id and pid. This process need not be a member of the group. */
  async membership(name: GroupName, signal?: AbortSignal): Promise<CpgMember[]> {
    return readMembership(await this.#connector.shared(signal), name, signal);
  }

  /** Iterates over all process groups in the cluster, and yields one entry for each member of each group. */
  async *groups(options: GroupListOptions = {}): AsyncGenerator<GroupEntry, void, undefined> {
    checkOptions(options, { group: STRING_OR_BYTES, namesOnly: BOOLEAN, signal: SIGNAL });
    yield* iterateGroups(await this.#connector.shared(options.signal), options);
  }

  /** Returns the id of the node that this program is connected to. */
  async localNodeId(signal?: AbortSignal): Promise<number> {
    return readLocalNodeId(await this.#connector.shared(signal), signal);
  }
}

import { CpgGroup, type CpgGroupOptions, type CpgMember, type GroupName } from "@corosync/cpg";
import { type GroupEntry, iterateGroups, readLocalNodeId, readMembership } from "@corosync/cpg/internal";
import type { ServiceConnector } from "@corosync/service";

/** Options of `join`. */
export interface CpgJoinOptions extends CpgGroupOptions {
  /** Process id to join with. Default: that of this process. On one node a process id can join a group only once. */
  readonly pid?: number;
  readonly signal?: AbortSignal;
}

/** Options of `groups`. */
export interface GroupListOptions {
  /** Lists only the processes of this group. */
  readonly group?: GroupName;
  /** Lists each group once, with 0 as node id and pid. It has no effect together with `group`. */
  readonly namesOnly?: boolean;
  readonly signal?: AbortSignal;
}

/** Process groups: join them, and see who is in them. */
export class Cpg {
  readonly #connector: ServiceConnector;

  constructor(connector: ServiceConnector) {
    this.#connector = connector;
  }

  /**
   * Joins a group, and resolves when this process is a member. The first event of the group is its own join.
   * @throws CsError CS_ERR_EXIST when this process is a member already, CS_ERR_NAME_TOO_LONG
   */
  join(name: GroupName, options: CpgJoinOptions = {}): Promise<CpgGroup> {
    return CpgGroup.join(this.#connector, name, { ...options, pid: options.pid ?? process.pid });
  }

  /** The members of any group, by node id and pid. */
  async membership(name: GroupName, signal?: AbortSignal): Promise<CpgMember[]> {
    return readMembership(await this.#connector.shared(signal), name, signal);
  }

  /** All groups and their processes in the cluster. */
  async *groups(options: GroupListOptions = {}): AsyncGenerator<GroupEntry, void, undefined> {
    yield* iterateGroups(await this.#connector.shared(options.signal), options);
  }

  /** The node id of the executive we are connected to. */
  async localNodeId(signal?: AbortSignal): Promise<number> {
    return readLocalNodeId(await this.#connector.shared(signal), signal);
  }
}

import type { RingId, ServiceHost } from "@corosync/engine";
import { writeResponseHeader } from "@corosync/engine/internal";
import type { ServerConnection } from "@corosync/ipc";
import type { CpgBehaviour } from "../cpg-behaviour.ts";
import type { ProcessAddress } from "../protocol/address-entry.ts";
import { compareNames, groupText } from "../protocol/cpg-name.ts";
import {
  confchgLength,
  encodeConfchg,
  type MembershipChange,
  totemConfchgLength,
  writeConfchg,
  writeTotemConfchg,
} from "../protocol/events.ts";
import { EVENT_ID, REASON } from "../protocol/message-ids.ts";
import { type Group, GroupConnection, type Process } from "./group.ts";
import { GroupTable } from "./group-table.ts";
import { ProcessList } from "./process-list.ts";

/** The most entries in one list of a membership event. Three full lists fit into a message of 1 MiB. */
const MAX_EVENT_ENTRIES = 14_000;
/** The size of the arrays into which libcpg copies the lists. */
const MAX_LIBCPG_ENTRIES = 128;

/** Knows the members of each group, and notifies local connections of changes. */
export class GroupMembership {
  readonly groups = new GroupTable();
  readonly processes = new ProcessList();
  readonly #connections = new Map<number, GroupConnection>();
  /** Connections that are still open but no longer receive events. */
  readonly #finalized = new Set<GroupConnection>();
  /**
   * Connections that get the ring's configuration after the next membership event of any group (spec services-cpg-sam
   * 4.7).
   */
  readonly #awaitingConfiguration = new Set<GroupConnection>();
  /** The nodes of the ring at the end of the last synchronization. `Synchronization` sets it. */
  viewMembers: readonly number[] = [];
  /** The id of the ring at the start of the last synchronization, or zero before the first. `Synchronization` sets it. */
  ringId: RingId = { representative: 0, sequence: 0 };

  constructor(
    readonly host: ServiceHost,
    readonly behaviour: CpgBehaviour,
  ) {}

  /** The open connections, by their id. */
  get connections(): ReadonlyMap<number, GroupConnection> {
    return this.#connections;
  }

  /** Adds a connection that has opened. */
  add(server: ServerConnection): void {
    this.#connections.set(server.id, new GroupConnection(server));
  }

  /** Assigns a group to the connection, which receives events once its join is delivered. */
  enter(connection: GroupConnection, group: Group, pid: number, wantsTotemConfiguration: boolean): void {
    this.#detach(connection);
    this.groups.retain(group);
    connection.enter(group, pid, this.host.nodeId);
    if (!this.#finalized.has(connection)) group.connections.set(pid, connection);
    if (wantsTotemConfiguration) this.#awaitingConfiguration.add(connection);
    else this.#awaitingConfiguration.delete(connection);
  }

  #detach(connection: GroupConnection): void {
    const group = connection.group;
    connection.state = "unjoined";
    connection.group = null;
    if (group === null) return;
    stopEvents(connection, group);
    this.groups.release(group);
  }

  /** Stops the connection's events. Its process stays in the group until the connection closes. */
  finalize(connection: GroupConnection): void {
    this.#finalized.add(connection);
    this.#awaitingConfiguration.delete(connection);
    const group = connection.group;
    if (group !== null) stopEvents(connection, group);
  }

  /** Removes a connection that has closed. */
  forget(connection: GroupConnection): void {
    this.#finalized.delete(connection);
    this.#awaitingConfiguration.delete(connection);
    this.#connections.delete(connection.server.id);
    this.#detach(connection);
  }

  /** Handles a delivered PROCJOIN. A process that is already known is ignored. */
  processJoined(nodeId: number, pid: number, name: Uint8Array): void {
    const group = this.groups.obtain(name);
    if (this.processes.find(nodeId, pid, group) !== null) return;
    this.processes.add(nodeId, pid, group);
    this.#announce(group, [], [{ nodeId, pid, reason: REASON.join }]);
  }

  /** Handles a delivered PROCLEAVE. The group is notified even if the process is unknown (spec services-cpg-sam 4.1). */
  processLeft(nodeId: number, pid: number, name: Uint8Array, reason: number): void {
    const group = this.groups.findName(name);
    if (group === null) return;
    const process = this.processes.find(nodeId, pid, group);
    if (process !== null) this.processes.remove([process]);
    this.#announce(group, [{ nodeId, pid, reason }], []);
  }

  /** Removes processes and notifies each affected group once, in byte order of the group names. */
  removeTogether(processes: readonly Process[], reason: number): void {
    this.processes.remove(processes);
    for (const [group, left] of byGroup(processes, reason)) this.#announce(group, left, []);
  }

  /** Announces processes that were already added to the list, once per group, in byte order of the group names. */
  announceTogether(processes: readonly Process[], reason: number): void {
    for (const [group, joined] of byGroup(processes, reason)) this.#announce(group, [], joined);
  }

  /** Sends a membership event to every local connection of the group (spec services-cpg-sam 4.7). */
  #announce(group: Group, left: readonly ProcessAddress[], joined: readonly ProcessAddress[]): void {
    this.#completeJoins(group, joined);
    const change = { name: group.name, members: group.processes, left, joined };
    const shared = group.receivers.length > 1 ? encodeConfchg(change) : null;
    for (const connection of group.receivers) this.#notify(connection, change, shared);
    this.#completeLeaves(group, left);
    if (this.#awaitingConfiguration.size > 0) this.#sendConfiguration(this.#awaitingConfiguration);
    this.groups.removeIfUnused(group);
  }

  /**
   * Sends a change to one connection, split into several events if its lists are too long for one.
   *
   * @param shared the encoded change if several connections receive it. With a single connection, which is usual when
   *   the ring changes, it is null and the event is encoded in place.
   */
  #notify(connection: GroupConnection, change: MembershipChange, shared: Uint8Array | null): void {
    const { server } = connection;
    if (!server.open) {
      // When many members disconnect together, each would otherwise be sent the leaves of the others.
      connection.transitions++;
      return;
    }
    const maxEntries = server.clientLibrary === "libqb" ? MAX_LIBCPG_ENTRIES : MAX_EVENT_ENTRIES;
    const { name, members } = change;
    if (members.length > maxEntries)
      this.host.logRarely(
        "warning",
        "members",
        `group ${groupText(name)} has ${members.length} members; membership events list only the first ${maxEntries}`,
      );
    for (const part of partsOf(change, maxEntries)) {
      const event = server.event(confchgLength(part));
      if (part === change && shared !== null) event.write(0, shared);
      else writeConfchg(event, part);
      writeResponseHeader(event, EVENT_ID.confchg, null);
      connection.transitions++;
    }
  }

  #completeJoins(group: Group, joined: readonly ProcessAddress[]): void {
    for (const { nodeId, pid } of joined) {
      if (nodeId !== this.host.nodeId) continue;
      const connection = group.connections.get(pid);
      if (connection?.state !== "joinStarted") continue;
      connection.state = "joinCompleted";
      group.receivers = [...group.receivers, connection];
    }
  }

  #completeLeaves(group: Group, left: readonly ProcessAddress[]): void {
    if (!this.behaviour.leaveResetsConnection) return;
    for (const { nodeId, pid } of left) {
      if (nodeId !== this.host.nodeId) continue;
      const connection = group.connections.get(pid);
      if (connection?.state === "leaveStarted") this.#detach(connection);
    }
  }

  /** Sends the ring's id and members to every connection, whether or not it has joined a group. */
  sendConfigurationToAll(): void {
    this.#sendConfiguration(this.#connections.values());
  }

  #sendConfiguration(connections: Iterable<GroupConnection>): void {
    const configuration = { ringId: this.ringId, members: this.viewMembers };
    for (const connection of connections) {
      if (this.#finalized.has(connection)) continue;
      this.#awaitingConfiguration.delete(connection);
      const event = connection.server.event(totemConfchgLength(this.viewMembers.length));
      writeTotemConfchg(event, configuration);
      writeResponseHeader(event, EVENT_ID.totemConfchg, null);
    }
  }
}

function stopEvents(connection: GroupConnection, group: Group): void {
  if (group.connections.get(connection.pid) === connection) group.connections.delete(connection.pid);
  group.receivers = group.receivers.filter((other) => other !== connection);
}

/** Splits a change into parts with at most `maxEntries` per list. A change that fits is returned as it is. */
function partsOf(change: MembershipChange, maxEntries: number): MembershipChange[] {
  const { members, left, joined } = change;
  const changed = Math.max(left.length, joined.length);
  if (members.length <= maxEntries && changed <= maxEntries) return [change];
  const parts: MembershipChange[] = [];
  const partCount = Math.max(1, Math.ceil(changed / maxEntries));
  for (let index = 0; index < partCount; index++) {
    const from = index * maxEntries;
    const to = from + maxEntries;
    parts.push({
      ...change,
      members: members.slice(0, maxEntries),
      left: left.slice(from, to),
      joined: joined.slice(from, to),
    });
  }
  return parts;
}

function byGroup(processes: readonly Process[], reason: number): Map<Group, ProcessAddress[]> {
  const lists = new Map<Group, ProcessAddress[]>();
  for (const { group, nodeId, pid } of processes) {
    const list = lists.get(group);
    if (list === undefined) lists.set(group, [{ nodeId, pid, reason }]);
    else list.push({ nodeId, pid, reason });
  }
  const inNameOrder = [...lists].sort(([a], [b]) => compareNames(a.name, b.name));
  return new Map(inNameOrder);
}

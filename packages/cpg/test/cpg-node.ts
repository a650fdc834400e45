import { createCpgEngine } from "@corosync/cpg";
import { type CpgBehaviour, protocol } from "@corosync/cpg/internal";
import {
  encodeRequest,
  requestHeader,
  responseHeader,
  type ServiceEngine,
  type SyncCallbacks,
} from "@corosync/engine";
import { TestClient, TestNode } from "@corosync/engine/testing";

/** The delivery guarantee `CPG_TYPE_AGREED`. */
export const AGREED = 2;

export const nameBytes = (text: string) => Uint8Array.from(Buffer.from(text));

/** A client with a method for each CPG request. Each method returns the result of `request`. */
export class CpgTestClient extends TestClient {
  override readonly credentials = { pid: 4, uid: 1000, gid: 1000 };
  declare readonly clientLibrary?: "libqb";

  constructor(
    engine: ServiceEngine,
    readonly pid: number,
    library?: "libqb",
  ) {
    super(engine);
    if (library !== undefined) this.clientLibrary = library;
  }

  join(group: string | Uint8Array, flags = 0) {
    const name = typeof group === "string" ? nameBytes(group) : group;
    const value = { name, pid: this.pid, flags };
    return this.request(encodeRequest(protocol.REQUEST_ID.join, protocol.joinRequest, value));
  }

  leave(group: string) {
    const value = { name: nameBytes(group), pid: this.pid };
    return this.request(encodeRequest(protocol.REQUEST_ID.leave, protocol.leaveRequest, value));
  }

  /** @param claimed the length that the request states, which may differ from that of `data` */
  mcast(data: Uint8Array, claimed = data.length) {
    const bytes = protocol.mcastRequest.encode({ guarantee: AGREED, messageLength: claimed }, data.length);
    requestHeader.encodeInto({ id: protocol.REQUEST_ID.mcast, size: bytes.length }, bytes);
    bytes.set(data, protocol.mcastRequest.size);
    return this.request(bytes);
  }

  partial(type: number, messageLength: number, data: Uint8Array) {
    return this.request(protocol.encodePartialMcastRequest({ guarantee: AGREED, messageLength, type }, data));
  }

  lastEventBytes(): Uint8Array {
    const event = this.events.at(-1);
    if (event === undefined) throw new Error("the client has received no event");
    return event.copy();
  }

  /** Header of the latest response. */
  response() {
    return responseHeader.decode(this.lastResponse());
  }

  /** Describes the latest event, with its lists as text. */
  lastEvent(): string {
    const bytes = this.lastEventBytes();
    const { id, size } = responseHeader.decode(bytes);
    if (size !== bytes.length) throw new Error(`event of ${bytes.length} bytes claims ${size}`);
    if (id === protocol.EVENT_ID.totemConfchg) return `totem ${protocol.decodeTotemConfchg(bytes).members}`;
    if (id !== protocol.EVENT_ID.confchg) return `event ${id} of ${size}`;
    const { members, left, joined } = protocol.decodeConfchg(bytes);
    const reasonName = (reason: number) =>
      Object.entries(protocol.REASON).find(([, code]) => code === reason)?.[0];
    const changes = (entries: typeof left) =>
      entries.map(({ nodeId, pid, reason }) => `${nodeId}:${pid} ${reasonName(reason)}`);
    const addresses = members.map(({ nodeId, pid }) => `${nodeId}:${pid}`);
    return `members [${addresses}] left [${changes(left)}] joined [${changes(joined)}]`;
  }
}

/** A node with the engine of cpg. */
export class CpgNode extends TestNode {
  readonly removed: string[] = [];
  readonly engine;

  constructor(behaviour?: CpgBehaviour, nodeId = 1) {
    super(nodeId);
    this.engine = this.start(
      createCpgEngine({
        removeBuffer: (path, { uid }) => this.removed.push(`${path} of ${uid}`),
        ...(behaviour && { behaviour }),
      }),
    );
  }

  syncCallbacks(): SyncCallbacks {
    const { sync } = this.engine;
    if (!sync) throw new Error("the engine has not started");
    return sync;
  }

  /** A join or leave of a process on another node. */
  remote(nodeId: number, fn: number, group: string, pid: number, reason: number): void {
    this.receive(nodeId, fn, protocol.procChange.encode({ name: nameBytes(group), pid, reason }));
  }

  /** A client whose join of the group has been delivered. */
  member(pid: number, group: string): CpgTestClient {
    const client = this.client(pid);
    client.join(group);
    this.flush();
    return client;
  }

  client(pid: number, library?: "libqb"): CpgTestClient {
    return new CpgTestClient(this.engine, pid, library);
  }
}

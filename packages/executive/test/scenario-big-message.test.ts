import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { CpgGroup } from "@corosync/cpg";
import { protocol } from "@corosync/cpg/internal";
import { encodeRequest, requestHeader, responseHeader } from "@corosync/engine";
import { functionOf } from "@corosync/engine/internal";
import type { ClientConnection } from "@corosync/ipc";
import { CS_OK, csErrorCode } from "@corosync/ipc/internal";
import { waitFor } from "@corosync/lab-process";
import { assert, describe, expect, it } from "vitest";
import { AGREED_ORDER, CpgCluster, NO_JOIN_FLAGS } from "./cpg-cluster.ts";

const { PARTIAL_TYPE, REQUEST_ID, RING_FN } = protocol;
const MAX_ATOMIC = 1_047_552;
const TWO_MIB = 2_097_152;
const MCAST_DATA_AT = 184;
const PARTIAL_DATA_AT = 200;
/** The pid of the sender in the recording. */
const PID = 5300;

/** A message on the ring, with the field names of the recording. */
interface RingMessage {
  readonly msg: "mcast" | "partial_mcast";
  readonly size: number;
  readonly msglen: number;
  readonly fraglen: number | undefined;
  readonly pid: number;
  readonly type: number | undefined;
  readonly source_nodeid: number;
  readonly body_sha256: string;
}

const vector: { messages: { body_sha256: string; expect: RingMessage }[] } = JSON.parse(
  readFileSync(new URL("./vectors/big-partials.json", import.meta.url), "utf8"),
);
const recorded = vector.messages.map(({ body_sha256, expect: fields }): RingMessage => {
  const { msg, size, msglen, fraglen, pid, type, source_nodeid } = fields;
  return { msg, size, msglen, fraglen, pid, type, source_nodeid, body_sha256 };
});

const ofLength = (bytes: number) => recorded.filter(({ msglen }) => msglen === bytes);

/** The message body that the recording used. */
function body(bytes: number): Uint8Array {
  return new Uint8Array(bytes).map((_, i) => 7 * i + 3);
}

const sha256 = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");

type MemberEvent =
  | { type: "message"; nodeId: number; pid: number; length: number; digest: string }
  | { type: "joined"; nodeIds: number[] };

function messageEvent(nodeId: number, pid: number, bytes: Uint8Array): MemberEvent {
  return { type: "message", nodeId, pid, length: bytes.length, digest: sha256(bytes) };
}

/** The event of a message from the sender on node 1. */
const delivery = (bytes: Uint8Array) => messageEvent(1, PID, bytes);

/** A member that records its events. */
class Member {
  constructor(
    readonly group: CpgGroup,
    readonly events: readonly MemberEvent[],
  ) {}

  static async join(cluster: CpgCluster, nodeId: number, pid?: number): Promise<Member> {
    const events: MemberEvent[] = [];
    const receiver = {
      message: (sender: number, senderPid: number, data: { copy(): Uint8Array }) => {
        events.push(messageEvent(sender, senderPid, data.copy()));
      },
      membership: ({ joined }: { joined: readonly { nodeId: number }[] }) => {
        events.push({ type: "joined", nodeIds: joined.map((process) => process.nodeId) });
      },
    };
    const options = pid === undefined ? { receiver } : { receiver, pid };
    return new Member(await cluster.join(nodeId, "g", options), events);
  }
}

/** A libcpg program on node 1 that fragments its own messages, as `cpg_mcast_joined` does. */
class Program {
  constructor(
    readonly cluster: CpgCluster,
    readonly connection: ClientConnection,
  ) {}

  static async join(cluster: CpgCluster): Promise<Program> {
    const program = new Program(cluster, await cluster.transport(1).connect());
    const fields = { name: Uint8Array.from(Buffer.from("g")), pid: PID, flags: NO_JOIN_FLAGS };
    const error = await program.#ask(encodeRequest(REQUEST_ID.join, protocol.joinRequest, fields));
    expect(error).toBe(CS_OK);
    await cluster.turns(5);
    return program;
  }

  /** @returns the executive's error */
  fragment(type: number, messageLength: number, data: Uint8Array): Promise<number> {
    return this.#ask(
      protocol.encodePartialMcastRequest({ guarantee: AGREED_ORDER, messageLength, type }, data),
    );
  }

  async #ask(request: Uint8Array): Promise<number> {
    const response = await this.cluster.during(this.connection.request(request));
    return responseHeader.decode(response).error;
  }
}

/** The data messages on the current ring. */
function onRing(cluster: CpgCluster): RingMessage[] {
  return cluster.ringOf(1).log.flatMap(({ message: { bytes } }): RingMessage[] => {
    const { id, size } = requestHeader.decode(bytes);
    const fn = functionOf(id);
    if (fn !== RING_FN.mcast && fn !== RING_FN.partialMcast) return [];
    const partial = fn === RING_FN.partialMcast ? protocol.partialMcastHeader.decode(bytes) : undefined;
    const { messageLength, pid, sourceNodeId } = partial ?? protocol.mcastHeader.decode(bytes);
    const data = bytes.subarray(partial === undefined ? MCAST_DATA_AT : PARTIAL_DATA_AT);
    return [
      {
        msg: partial === undefined ? "mcast" : "partial_mcast",
        size,
        msglen: messageLength,
        fraglen: partial?.fragmentLength,
        pid,
        type: partial?.type,
        source_nodeid: sourceNodeId,
        body_sha256: sha256(data),
      },
    ];
  });
}

const deliveries = ({ events }: Member) => events.filter(({ type }) => type === "message");

describe("big messages (8.6)", () => {
  it("go in the recorded fragments, and each is one delivery everywhere", { tags: "slow" }, async () => {
    const cluster = await CpgCluster.running([1, 2, 3]);
    const sender = await Member.join(cluster, 1, PID);
    const members = [sender, await Member.join(cluster, 2), await Member.join(cluster, 3)];
    const sizes = [TWO_MIB, MAX_ATOMIC, MAX_ATOMIC + 1];
    const bodies = sizes.map(body);
    for (const bytes of bodies) await cluster.during(sender.group.multicast(bytes));
    await cluster.until(() => members.every((member) => deliveries(member).length >= sizes.length));
    await cluster.turns(5);
    expect(sizes.map((size) => ofLength(size).length)).toEqual([3, 1, 2]);
    expect(onRing(cluster)).toEqual(sizes.flatMap(ofLength));
    for (const member of members) expect(deliveries(member)).toEqual(bodies.map(delivery));
  });

  it("cut elsewhere, as libcpg does with several buffers, are one delivery too", async () => {
    const cluster = await CpgCluster.running([1, 2, 3]);
    const members = [await Member.join(cluster, 2), await Member.join(cluster, 3)];
    const program = await Program.join(cluster);
    const fragments = ofLength(1_100_000);
    expect(fragments.map(({ fraglen }) => fraglen)).toEqual([10, MAX_ATOMIC, 52_438]);
    const bytes = body(1_100_000);
    const cuts = [0, 10, 10 + MAX_ATOMIC, bytes.length];
    const data = fragments.map((_, i) => bytes.subarray(cuts[i], cuts[i + 1]));
    for (const [i, { type, msglen }] of fragments.entries()) {
      assert(type !== undefined);
      expect(await program.fragment(type, msglen, data[i]!)).toBe(CS_OK);
    }
    await cluster.until(() => members.every((member) => deliveries(member).length > 0));
    expect(onRing(cluster)).toEqual(fragments);
    for (const member of members) expect(deliveries(member)).toEqual([delivery(bytes)]);
  });

  for (const afterFragments of [1, 2])
    it(`are interrupted by a join after ${afterFragments} of three fragments, and can be sent again`, async () => {
      const cluster = await CpgCluster.running([1, 2, 3]);
      const members = [await Member.join(cluster, 1), await Member.join(cluster, 2)];
      const program = await Program.join(cluster);
      const bytes = body(TWO_MIB);
      const fragments = [0, 1, 2].map((i) => bytes.subarray(i * MAX_ATOMIC, (i + 1) * MAX_ATOMIC));
      const types = [PARTIAL_TYPE.first, PARTIAL_TYPE.continued, PARTIAL_TYPE.last];
      const send = (i: number) => program.fragment(types[i]!, TWO_MIB, fragments[i]!);

      for (let i = 0; i < afterFragments; i++) expect(await send(i)).toBe(CS_OK);
      members.push(await Member.join(cluster, 3));
      expect(await send(afterFragments)).toBe(csErrorCode("CS_ERR_INTERRUPT"));
      await cluster.turns(20);
      expect(onRing(cluster)).toEqual(ofLength(TWO_MIB).slice(0, afterFragments));
      expect(members.flatMap(deliveries)).toEqual([]);

      for (let i = 0; i < 3; i++) expect(await send(i)).toBe(CS_OK);
      await cluster.until(() => members.every((member) => deliveries(member).length > 0));
      await cluster.turns(5);
      for (const member of members) expect(member.events.at(-1)).toEqual(delivery(bytes));
      expect(members.flatMap(deliveries)).toHaveLength(members.length);
      expect(members.map(({ group }) => group.malformedEvents)).toEqual([0, 0, 0]);
    });

  it("our client begins again, so that all get the message once, the new member too", {
    tags: "slow",
  }, async () => {
    const cluster = await CpgCluster.running([1, 2, 3]);
    const sender = await Member.join(cluster, 1, PID);
    const members = [sender, await Member.join(cluster, 2)];
    await cluster.turns(5);
    // The fragments do not all fit into the queue, so the message is still being sent when the join arrives.
    const bytes = body(12 * MAX_ATOMIC);
    const sent = sender.group.multicast(bytes);
    const node = cluster.bus.node(1);
    await waitFor(() => expect(node.queueLevel).toBe("critical"));
    members.push(await Member.join(cluster, 3));
    await cluster.during(sent);
    await cluster.until(() => members.every((member) => deliveries(member).length > 0));
    await cluster.turns(5);
    const firsts = onRing(cluster).filter(({ type }) => type === PARTIAL_TYPE.first);
    expect(firsts).toHaveLength(2);
    for (const member of members)
      expect(member.events.slice(-2)).toEqual([{ type: "joined", nodeIds: [3] }, delivery(bytes)]);
    for (const member of members) expect(deliveries(member)).toHaveLength(1);
  });
});

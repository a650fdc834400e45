import { type CpgEvent, CpgGroup } from "@corosync/cpg";
import { protocol } from "@corosync/cpg/internal";
import { soleConnection } from "@corosync/engine";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { CpgNode, nameBytes } from "./cpg-node.ts";
import { FakeConnection } from "./fake-connection.ts";
import { OK, TOO_BIG } from "./result-codes.ts";

const { MAX_MESSAGE_BYTES, PARTIAL_TYPE, REQUEST_ID } = protocol;

/** A group whose join has been delivered. */
async function joined(limits: { maxAssemblyBytes?: number } = {}) {
  const connection = new FakeConnection();
  const options = { pid: 5, ...limits };
  const group = await CpgGroup.join(soleConnection(connection), "g", options);
  const events = group.events();
  await events.next();
  const next = async () => {
    const { value } = await events.next();
    return value as CpgEvent;
  };
  return { connection, group, next };
}

describe("the announced length of a message", () => {
  it("is refused by the executive in every fragment if it exceeds the limit", () => {
    const node = new CpgNode();
    const client = node.client(5);
    client.join("g");
    node.flush();
    const byte = Uint8Array.of(1);
    expect(client.partial(PARTIAL_TYPE.first, MAX_MESSAGE_BYTES, byte)).toBe(OK);
    node.sent.length = 0;
    for (const type of Object.values(PARTIAL_TYPE))
      for (const length of [MAX_MESSAGE_BYTES + 1, 0xffff_ffff])
        expect(client.partial(type, length, byte)).toBe(TOO_BIG);
    expect(node.sent).toEqual([]);
  });

  it("allocates nothing at a receiver, even if the sender's node does not check it", async () => {
    const { connection, next } = await joined();
    const before = process.memoryUsage().arrayBuffers;
    for (let pid = 100; pid < 400; pid++)
      connection.fragment(pid, PARTIAL_TYPE.first, 0xffff_ffff, Uint8Array.of(1));
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(16 * 1024 * 1024);
    connection.message(2, 100, nameBytes("next"));
    expect(await next()).toHaveProperty("data", nameBytes("next"));
  });

  it("above the limit fails at the sender before anything is sent", async () => {
    const { connection, group } = await joined();
    const long = new Uint8Array(MAX_MESSAGE_BYTES + 1);
    const refused = `cpg multicast of ${long.length} bytes (the limit is ${MAX_MESSAGE_BYTES}): CS_ERR_TOO_BIG`;
    await expect(group.multicast(long)).rejects.toThrow(refused);
    await expect(group.multicastBatch([nameBytes("a"), long])).rejects.toThrow(refused);
    expect(connection.read()).toEqual([]);
    expect(connection.requests.some(({ id }) => id === REQUEST_ID.partialMcast)).toBe(false);
  });
});

describe("a long message whose beginning a member has not received", () => {
  const part = new Uint8Array(10);
  const MISSED = { type: "missed", nodeId: 2, pid: 100 };

  const MERGE = { members: [5, 100], left: [], joined: [100] };

  async function merged() {
    const member = await joined();
    member.connection.change(MERGE);
    await member.next();
    return member;
  }

  it("is reported after a merge, at the place where the others deliver it", async () => {
    const { connection, next } = await merged();
    connection.fragment(100, PARTIAL_TYPE.continued, 30, part);
    connection.message(2, 101, nameBytes("before"));
    connection.fragment(100, PARTIAL_TYPE.last, 30, part);
    connection.message(2, 101, nameBytes("after"));
    expect(await next()).toHaveProperty("data", nameBytes("before"));
    expect(await next()).toEqual(MISSED);
    expect(await next()).toHaveProperty("data", nameBytes("after"));
  });

  it("is reported to a joiner, even if it arrives together with the join", async () => {
    const connection = new FakeConnection();
    const change = connection.change.bind(connection);
    connection.change = (join) => {
      change({ ...join, members: [5, 100] });
      connection.fragment(100, PARTIAL_TYPE.last, 30, part);
    };
    const group = await CpgGroup.join(soleConnection(connection), "g", { pid: 5 });
    expect(await new Promise((resolve) => group.on("missed", resolve))).toEqual(MISSED);
  });

  it("is reported to a receiver", async () => {
    const connection = new FakeConnection();
    const receiver = { message: vi.fn(), missed: vi.fn() };
    await CpgGroup.join(soleConnection(connection), "g", { pid: 5, receiver });
    connection.change(MERGE);
    connection.fragment(100, PARTIAL_TYPE.last, 30, part);
    connection.message(2, 101, nameBytes("after"));
    expect(receiver.missed).toHaveBeenCalledExactlyOnceWith(MISSED);
    expect(receiver.message).toHaveBeenCalledOnce();
  });

  it.each([
    { reader: "listeners", handles: false },
    { reader: "listeners", handles: true },
    { reader: "receiver", handles: false },
  ])("is a process warning unless it is handled: %j", async ({ reader, handles }) => {
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    const connection = new FakeConnection();
    const message = vi.fn();
    const options = { pid: 5, ...(reader === "receiver" && { receiver: { message } }) };
    const group = await CpgGroup.join(soleConnection(connection), "g", options);
    if (reader === "listeners") group.on("message", message);
    if (handles) group.on("missed", () => undefined);
    connection.change(MERGE);
    connection.fragment(100, PARTIAL_TYPE.last, 30, part);
    connection.message(2, 101, nameBytes("after"));
    await waitFor(() => expect(message).toHaveBeenCalled());
    const expected = [expect.stringContaining('process 100 of node 2 in group "g"'), "ClusterWarning"];
    expect(warn.mock.calls).toEqual(handles ? [] : [expected]);
  });

  it("is no error if its sender starts it again", async () => {
    const { connection, next } = await merged();
    for (const type of [PARTIAL_TYPE.continued, PARTIAL_TYPE.first, PARTIAL_TYPE.last])
      connection.fragment(100, type, 20, part);
    expect(await next()).toHaveProperty("data", new Uint8Array(20));
  });

  it("is not confused with a malformed one, which nobody delivers", async () => {
    const { connection, next } = await merged();
    for (const type of Object.values(PARTIAL_TYPE)) connection.fragment(100, type, 15, part);
    connection.message(2, 101, nameBytes("after"));
    expect(await next()).toHaveProperty("data", nameBytes("after"));
  });
});

describe("a receiver's reassembly buffers", () => {
  it("close the group when their total exceeds the limit", async () => {
    const { connection, group } = await joined({ maxAssemblyBytes: 1000 });
    connection.fragment(100, PARTIAL_TYPE.first, 5000, new Uint8Array(600));
    connection.fragment(101, PARTIAL_TYPE.first, 5000, new Uint8Array(400));
    expect(group.tryMulticast(nameBytes("still in"))).toBe(true);
    connection.fragment(101, PARTIAL_TYPE.continued, 5000, new Uint8Array(1));
    expect(await group.closed).toMatchObject({ code: "CS_ERR_NO_MEMORY" });
  });

  it("are freed when a message completes, its sender leaves, or a new message starts", async () => {
    const { connection, next } = await joined({ maxAssemblyBytes: 1000 });
    const part = new Uint8Array(500);
    const startEmptyMessage = async () => connection.fragment(101, PARTIAL_TYPE.first, 0, new Uint8Array(0));
    const leave = async () => {
      connection.change({ members: [5], left: [101], joined: [] });
      expect(await next()).toHaveProperty("left.length", 1);
    };
    // Each round needs the whole limit, so it fails if the previous round has left a buffer allocated.
    for (const abandonMessage of [startEmptyMessage, leave, leave]) {
      connection.fragment(100, PARTIAL_TYPE.first, 1000, part);
      connection.fragment(100, PARTIAL_TYPE.first, 1000, part);
      connection.fragment(100, PARTIAL_TYPE.last, 1000, part);
      expect(await next()).toHaveProperty("data", new Uint8Array(1000));
      connection.fragment(101, PARTIAL_TYPE.first, 1000, new Uint8Array(999));
      await abandonMessage();
    }
  });

  it("keep the order of any number of fragments", async () => {
    const { connection, next } = await joined();
    const message = Uint8Array.from({ length: 5000 }, (_, i) => i * 7);
    const { first, continued, last } = PARTIAL_TYPE;
    for (let at = 0; at < message.length; at += 10) {
      const laterType = at + 10 === message.length ? last : continued;
      const type = at === 0 ? first : laterType;
      connection.fragment(100, type, message.length, message.subarray(at, at + 10));
    }
    expect(await next()).toHaveProperty("data", message);
  });
});

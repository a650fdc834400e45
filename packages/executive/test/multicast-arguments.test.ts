import { ByteSpan, requestHeader, type ServiceEngine, type ServiceHost } from "@corosync/engine";
import { TestNode } from "@corosync/engine/testing";
import { describe, expect, it } from "vitest";
import { BusCluster } from "./bus-cluster.ts";
import { idleService } from "./idle-service.ts";

/** Starts an engine on a node that is alone. Returns a function that delivers what the engine has multicast. */
type Start = (engine: ServiceEngine) => Promise<() => unknown>;

const inExecutive: Start = async (engine) => {
  const cluster = new BusCluster();
  cluster.add(1, { services: [engine] });
  cluster.form([1]);
  return () => cluster.turns(1);
};

const inTestNode: Start = async (engine) => {
  const node = new TestNode();
  node.start(engine);
  return () => node.flush();
};

const withHeader = (text: string) => Buffer.concat([Buffer.alloc(requestHeader.size), Buffer.from(text)]);

describe.each([
  ["the executive", inExecutive],
  ["a TestNode", inTestNode],
])("the host of %s", (_, start) => {
  async function setUp() {
    const hosts: ServiceHost[] = [];
    const texts: string[] = [];
    const deliver = await start({
      ...idleService(20),
      start: (host) => hosts.push(host),
      messages: [(_nodeId, message) => texts.push(`${Buffer.from(message.subarray(requestHeader.size))}`)],
    });
    return { host: hosts[0]!, texts, deliver };
  }

  it("multicasts a Uint8Array, a view into a larger buffer and a ByteSpan alike", async () => {
    const { host, texts, deliver } = await setUp();
    host.multicast(0, Uint8Array.from(withHeader("array")));
    host.multicast(0, withHeader("view"), Buffer.from("[ and payload]").subarray(1, -1));
    host.multicast(0, new ByteSpan(withHeader("span")), new ByteSpan(Buffer.from("[ and span]"), 1, 9));
    await deliver();
    expect(texts).toEqual(["array", "view and payload", "span and span"]);
  });

  it("copies the bytes, so that the engine may reuse them", async () => {
    const { host, texts, deliver } = await setUp();
    const bytes = withHeader("first");
    host.multicast(0, bytes);
    bytes.fill(0);
    await deliver();
    expect(texts).toEqual(["first"]);
  });

  it("refuses a header without room for the id and the size", async () => {
    const { host } = await setUp();
    expect(() => host.multicast(0, new Uint8Array(15), new Uint8Array(99))).toThrow(
      "the header of a multicast must begin with 16 bytes for the host to fill in, but has 15 bytes",
    );
  });

  it.each(["text", new ArrayBuffer(16), new Uint32Array(16), null])(
    "refuses %o as a message",
    async (value) => {
      const { host } = await setUp();
      expect(() => host.multicast(0, value as never)).toThrow(
        "the header of a multicast must be a Uint8Array",
      );
      expect(() => host.multicast(0, withHeader(""), value as never)).toThrow(
        "the payload of a multicast must be",
      );
    },
  );
});

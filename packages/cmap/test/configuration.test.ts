import { protocol } from "@corosync/cmap/internal";
import { Icmap } from "@corosync/icmap";
import { bigValue, numberValue, stringValue } from "@corosync/icmap/internal";
import { describe, expect, it } from "vitest";
import { ConfigurationMap } from "../src/engine/configuration-map.ts";
import { CmapNode } from "./cmap-node.ts";

const FULL = "CS_ERR_NO_RESOURCES";

describe("the map of the configuration", () => {
  it("limits the number of keys that clients can add", () => {
    const map = new Icmap();
    const clients = new ConfigurationMap(map, { keys: 2, bytes: 1000 });
    map.setNumber("own.key", "u8", 1);
    const set = (key: string) => clients.set(key, stringValue("x"));
    expect([set("key.a"), set("key.b"), set("key.a")]).toEqual([null, FULL, null]);
    clients.delete("key.a");
    expect(set("key.b")).toBeNull();
  });

  it("limits the total size, whoever adds or removes keys", () => {
    const map = new Icmap();
    const clients = new ConfigurationMap(map, { keys: 100, bytes: 100 });
    const set = (key: string, bytes: number) => clients.set(key, stringValue("x".repeat(bytes - 1)));
    expect([set("key.a", 50), set("key.b", 41), set("key.b", 40)]).toEqual([null, FULL, null]);
    expect([set("key.a", 51), set("key.c", 1)]).toEqual([FULL, FULL]);
    expect([set("key.a", 20), set("key.c", 25), set("key.d", 1)]).toEqual([null, null, FULL]);
    clients.delete("key.c");
    expect(set("key.d", 25)).toBeNull();
    // A reload bypasses the limits. While the map is over them, values can shrink but not grow.
    map.setString("own.key", "x".repeat(50));
    expect([set("key.b", 41), set("key.b", 39)]).toEqual([FULL, null]);
    map.delete("own.key");
    expect(set("key.b", 40)).toBeNull();
  });
});

describe("the version of the configuration (spec quorum 4.8)", () => {
  const version = (reason: number, value: bigint | null) =>
    protocol.encodeMapMessage({
      reason,
      items: [{ key: "totem.config_version", value: value === null ? null : bigValue("u64", value) }],
    });

  /** One synchronization of node 1 and node 2. */
  function meet(node: CmapNode, other: bigint | null, transitional = [1]): void {
    const sync = node.engine.sync!;
    sync.init({ transitional, members: [1, 2], ringId: { representative: 1, sequence: 8 } });
    expect(sync.process()).toBe(true);
    node.flush();
    node.receive(2, 0, version(0, other));
    sync.activate();
  }

  function nodeWith(own: bigint | null): CmapNode {
    const node = new CmapNode();
    if (own !== null) node.map.setU64("totem.config_version", own);
    node.flush();
    return node;
  }

  it.each([
    [1n, 2n, 1],
    [2n, 1n, 0],
    [2n, 2n, 0],
    [null, 3n, 0],
    [3n, null, 0],
    [0n, 3n, 0],
    [1n, 0xffff_ffff_ffff_ffffn, 1],
  ])("%s that meets %s leaves: %d", (own, other, outdated) => {
    const node = nodeWith(own);
    meet(node, other);
    expect(node.outdated).toBe(outdated);
    const text = `error Received config version (${other}), but this node has an older version (${own}) and is exiting. Copy the current corosync.conf to this node.`;
    expect(node.log).toEqual(outdated === 1 ? [text] : []);
    expect(node.map.u64("runtime.members.1.config_version")).toBe(own ?? 0n);
    expect(node.map.u64("runtime.members.2.config_version")).toBe(other ?? 0n);
  });

  it("is compared only in the first synchronization with other nodes", () => {
    const node = nodeWith(1n);
    meet(node, 2n, []);
    meet(node, 1n);
    meet(node, 2n);
    expect(node.outdated).toBe(0);
  });

  it("is multicast when it changes, and the old one when it is deleted", () => {
    const node = nodeWith(null);
    const sent = () =>
      node.sent.splice(0).map(({ bytes }) => {
        const { reason, items } = protocol.decodeMapMessage(bytes);
        return `${reason} ${items[0]!.value?.bytes[0] ?? "none"}`;
      });
    node.map.setU64("totem.config_version", 7n);
    node.map.setU64("totem.config_version", 7n);
    node.map.delete("totem.config_version");
    expect(sent()).toEqual(["1 7", "1 7"]);
    node.room = 0;
    node.map.setU64("totem.config_version", 8n);
    node.map.setU64("totem.config_version", 9n);
    node.token();
    node.room = 10;
    node.token();
    node.token();
    expect(sent()).toEqual(["1 9"]);
  });

  it("is multicast again if an earlier one is delivered last, as after a change of the ring", () => {
    const node = nodeWith(1n);
    node.receive(1, 0, version(1, 2n));
    node.flush();
    expect([node.map.u64("runtime.members.1.config_version"), node.sent]).toEqual([1n, []]);
  });

  it("waits for space in the send queue", () => {
    const node = nodeWith(1n);
    node.room = 0;
    const ringId = { representative: 1, sequence: 8 };
    node.engine.sync!.init({ transitional: [1], members: [1, 2], ringId });
    expect(node.engine.sync!.process()).toBe(false);
  });

  it("is logged as invalid if it has another type", () => {
    const node = nodeWith(1n);
    node.receive(3, 0, version(0, 1n).subarray(0, 300));
    const items = [{ key: "totem.config_version", value: stringValue("7") }];
    node.receive(3, 0, protocol.encodeMapMessage({ reason: 0, items }));
    node.receive(
      3,
      0,
      protocol.encodeMapMessage({ reason: 0, items: [{ key: "a.b", value: numberValue("u8", 1) }] }),
    );
    expect(node.map.has("runtime.members.3.config_version")).toBe(false);
    expect(node.log).toEqual([
      expect.stringContaining("from node 3: cmap mcast item.size: needs 280 bytes"),
      "warning Malformed message from node 3: config version of type str",
    ]);
  });
});

describe("the cluster name", () => {
  const KEY = "runtime.members.2.other_cluster_name";

  function named(name: string | null): CmapNode {
    const node = new CmapNode();
    if (name !== null) node.map.setString("totem.cluster_name", name);
    return node;
  }

  function messageOf(name: string | null): Uint8Array {
    const node = named(name);
    node.engine.sync!.process();
    return node.sent[0]!.bytes;
  }

  it.each([
    ["another name", "bank", "bank", '"bank"'],
    ["a name that is not ASCII", "größe-東京", "größe-東京", '"größe-東京"'],
    ["no name", null, "", '""'],
    ["a name of two lines", "a\nb", "a\nb", '"a\\nb"'],
    [
      "a name that is cut within an emoji",
      `${"x".repeat(254)}😀`,
      `${"x".repeat(254)}\ufffd`,
      `"${"x".repeat(254)}\ufffd"`,
    ],
    ["a long name", "x".repeat(1000), "x".repeat(255), `"${"x".repeat(255)}"`],
  ])("is logged and kept for a node with %s", (_title, name, kept, logged) => {
    const node = named("shop");
    node.receive(2, 0, messageOf(name));
    expect(node.map.string(KEY)).toBe(kept);
    expect(node.log).toEqual([
      `warning Node 2 has the cluster name ${logged}, and this node has "shop": do they belong to the same cluster?`,
    ]);
  });

  it("differs if only bytes differ that are not UTF-8", () => {
    const [node, other] = [0xe8, 0xe9].map((byte) => {
      const one = new CmapNode();
      one.map.set("totem.cluster_name", { type: "str", bytes: Uint8Array.of(byte) });
      return one;
    });
    other!.engine.sync!.process();
    node!.receive(2, 0, other!.sent[0]!.bytes);
    expect(node!.map.has(KEY)).toBe(true);
  });

  it("is removed when the node rejoins with our name, or as a C node that sends none", () => {
    const items = [{ key: "totem.config_version", value: null }];
    for (const message of [messageOf("shop"), protocol.encodeMapMessage({ reason: 0, items })]) {
      const node = named("shop");
      node.receive(2, 0, messageOf("bank"));
      node.receive(2, 0, message);
      expect(node.map.has(KEY)).toBe(false);
      expect(node.log).toHaveLength(1);
    }
  });
});

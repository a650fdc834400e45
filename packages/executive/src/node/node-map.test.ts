import { ConfigMap } from "@corosync/config";
import { assert, describe, expect, it } from "vitest";
import { nodeMap } from "./node-map.ts";

describe("the map that a node starts with", () => {
  it("has the keys of the configuration with their types and bytes", () => {
    const configuration = new ConfigMap();
    configuration.setU64("totem.config_version", 2n ** 64n - 1n);
    configuration.setNumber("totem.knet_compression_level", "i32", -1);
    configuration.setString("nodelist.node.0.name", "Müller");
    const map = nodeMap(configuration);
    expect(map.u64("totem.config_version")).toBe(2n ** 64n - 1n);
    expect(map.number("totem.knet_compression_level", "i32")).toBe(-1);
    const name = map.get("nodelist.node.0.name");
    assert(name);
    expect(Buffer.from(name.bytes).toString()).toBe("Müller\0");
  });
});

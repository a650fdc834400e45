import { ConfigMap } from "@corosync/config";
import { describe, expect, it } from "vitest";
import { admittedIds } from "./client-access.ts";
import { nodeMap } from "./node-map.ts";
import { processName } from "./process-name.ts";

describe("the map that a node starts with", () => {
  it("has the keys of the configuration with their types and bytes", () => {
    const configuration = new ConfigMap();
    configuration.setU64("totem.config_version", 2n ** 64n - 1n);
    configuration.setNumber("totem.knet_compression_level", "i32", -1);
    configuration.setString("nodelist.node.0.name", "Müller");
    const map = nodeMap(configuration);
    expect(map.u64("totem.config_version")).toBe(2n ** 64n - 1n);
    expect(map.number("totem.knet_compression_level", "i32")).toBe(-1);
    expect(Buffer.from(map.get("nodelist.node.0.name")!.bytes).toString()).toBe("Müller\0");
  });
});

describe("who may connect by the map (spec config 7.2)", () => {
  it("is whom the configuration lists, and whom a key of u8 1 admits at run time", () => {
    const map = nodeMap(new ConfigMap());
    const uids = admittedIds(map, "uid");
    map.setNumber("uidgid.config.uid.33", "u8", 1);
    map.setNumber("uidgid.uid.34", "u8", 1);
    map.setNumber("uidgid.uid.35", "u8", 2);
    map.setNumber("uidgid.uid.36", "u32", 1);
    map.setNumber("uidgid.gid.37", "u8", 1);
    expect([33, 34, 35, 36, 37].filter((uid) => uids.has(uid))).toEqual([33, 34]);
    map.delete("uidgid.uid.34");
    expect(uids.has(34)).toBe(false);
    expect(admittedIds(map, "gid").has(37)).toBe(true);
  });
});

describe("the name of a process", () => {
  it("is what the kernel says, and empty when it is gone", () => {
    expect(processName(process.pid)).toMatch(/^.{1,15}$/);
    expect(processName(0)).toBe("");
  });
});

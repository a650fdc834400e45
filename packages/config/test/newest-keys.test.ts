import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { catalogueKey } from "../src/catalogue/key-catalogue.ts";

const KEYS = readFileSync(new URL("vectors/keys-of-3.1.10.txt", import.meta.url), "utf8")
  .split("\n")
  .filter((line) => line !== "" && !line.startsWith("#"));

it("gives effect to every key of corosync 3.1.10, apart from those listed here", () => {
  expect(KEYS.filter((key) => catalogueKey(key)?.use !== "used")).toEqual([
    // The daemon writes this key itself.
    "nodelist.local_node_pos",
    // The virtual network device is not implemented.
    "nozzle.ipaddr",
    "nozzle.ipprefix",
    "nozzle.macaddr",
    "nozzle.name",
    // An administrator sets this key in a running daemon, where it has its effect.
    "quorum.cancel_wait_for_all",
    // C only stores it, too.
    "quorum.leaving_timeout",
    // Our knet never needs privileges.
    "system.allow_knet_handle_fallback",
    // C starts no threads for it either.
    "totem.threads",
  ]);
});

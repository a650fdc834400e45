import { Icmap } from "@corosync/icmap";
import { stringBytes } from "@corosync/icmap/internal";
import { assert, describe, expect, it } from "vitest";
import { storeConfiguration } from "../src/config-map.ts";
import { inlineKey } from "../src/evaluation/totem/crypto-settings.ts";
import { parseConfiguration } from "../src/parser/parse-configuration.ts";
import { caseAccounts } from "./config-cases.ts";

const NUL = 0;

/** Parses a totem section with one key, and copies the result into a node's map. */
function maps(name: string, value: Uint8Array) {
  const content = Buffer.concat([Buffer.from(`totem {\n${name}: `), value, Buffer.from("\n}\n")]);
  const file = parseConfiguration({ main: { path: "corosync.conf", content }, uidgid: [] }, caseAccounts);
  const node = new Icmap();
  storeConfiguration(node, file);
  return { file, node };
}

describe("a value that is not ASCII", () => {
  const KEY = "totem.cluster_name";

  it.each(["Müller", "東京", "🙂", "\ufeffname"])("is read and written alike by both maps: %j", (text) => {
    const utf8 = new TextEncoder().encode(text);
    for (const map of Object.values(maps("cluster_name", utf8))) {
      expect(map.string(KEY)).toBe(text);
      expect(map.get(KEY)).toEqual({ type: "str", bytes: Uint8Array.of(...utf8, NUL) });
      map.setString("a.copy", text);
      expect(map.get("a.copy")).toEqual(map.get(KEY));
    }
  });

  it("keeps its bytes if it is not valid UTF-8", () => {
    const bytes = Uint8Array.of(0x61, 0xff, 0x80, 0xc3);
    const { file, node } = maps("key", bytes);
    for (const map of [file, node]) {
      expect(map.string("totem.key")).toBe("a\ufffd\ufffd\ufffd");
      const value = map.get("totem.key");
      assert(value);
      expect(stringBytes(value)).toEqual(bytes);
    }
    expect(inlineKey(file)).toEqual(bytes);
  });
});

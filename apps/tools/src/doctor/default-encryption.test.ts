import { ConfigMap, type Configuration } from "@corosync/config";
import { expect, it } from "vitest";
import { ENCRYPTED_PACKETS_KEY, withDefaultEncryption } from "./default-encryption.ts";

const NONE = { model: "nss", cipher: "none", hash: "none", keySource: { from: "none" } };

function cryptoOf(file: Record<string, string>, running: Record<string, string | number>) {
  const cmap = new ConfigMap();
  for (const [key, value] of Object.entries(file)) cmap.setString(key, value);
  const configuration = { cmap, crypto: NONE } as unknown as Configuration;
  return withDefaultEncryption(configuration, new Map(Object.entries(running))).crypto;
}

it.each([
  [{}, { from: "file", path: "/etc/corosync/authkey" }],
  [{ "totem.keyfile": "/key" }, { from: "file", path: "/key" }],
  [{ "totem.key": "secret" }, { from: "configuration" }],
])("assumes the defaults of Corosync 3.2 for a daemon that encrypts with the file %j", (file, keySource) => {
  const crypto = cryptoOf(file, { [ENCRYPTED_PACKETS_KEY]: "12" });
  expect(crypto).toEqual({ model: "nss", cipher: "aes256", hash: "sha256", keySource });
});

it.each([
  ["does not encrypt", {}, { [ENCRYPTED_PACKETS_KEY]: "0" }],
  ["does not use knet", {}, {}],
  ["has loaded a file with a cipher", {}, { [ENCRYPTED_PACKETS_KEY]: "12", "totem.secauth": "on" }],
  ["has a new file that turns encryption off", { "totem.secauth": "off" }, { [ENCRYPTED_PACKETS_KEY]: "12" }],
])("believes the file if the daemon %s", (_what, file, running) => {
  expect(cryptoOf(file, running)).toBe(NONE);
});

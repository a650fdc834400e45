import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { loadConfig } from "@corosync/config";
import { knetLinks } from "@corosync/config/internal";
import { createEnvelope } from "@corosync/crypto";
import { fillSystemRandom } from "@corosync/crypto/internal";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { nodeSettings } from "./node-settings.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-settings-"));
  writeFileSync(join(folder, "default"), new Uint8Array(128).fill(1), { mode: 0o400 });
  writeFileSync(join(folder, "other"), new Uint8Array(256).fill(2), { mode: 0o440 });
});
afterEach(() => rmSync(folder, { recursive: true }));

/** Loads a configuration with these lines in its totem section, as the daemon's start does. */
async function load(totem: string) {
  const path = join(folder, "corosync.conf");
  writeFileSync(
    path,
    `totem {\nversion: 2\ntransport: udpu\n${totem}\n}\nnodelist {\nnode {\nname: ${hostname()}\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\n`,
  );
  const warnings: string[] = [];
  const { configuration, error } = await loadConfig(path, {
    testOnly: false,
    defaultKeyFile: join(folder, "default"),
    defaultStateDirectory: folder,
  });
  if (configuration === null) return { error: error?.message ?? "", settings: null, warnings };
  const { crypto } = nodeSettings(configuration, (text) => warnings.push(text));
  // An unencrypted udpu ring has no envelope.
  return { error: "", settings: crypto ?? { cipher: "none", hash: "none", key: null }, warnings };
}

const CIPHERS = ["none", "aes128", "aes192", "aes256", "3des"] as const;
const HASHES = ["none", "md5", "sha1", "sha256", "sha384", "sha512"] as const;
const PAIRS = CIPHERS.flatMap((cipher) => HASHES.map((hash) => [cipher, hash] as const));

describe("the key's settings", () => {
  it.each(PAIRS)("crypto_cipher %s with crypto_hash %s", async (cipher, hash) => {
    const { error, settings } = await load(`crypto_cipher: ${cipher}\ncrypto_hash: ${hash}`);
    if (cipher !== "none" && hash === "none") {
      expect(error).toContain(
        "crypto_cipher is set, but crypto_hash is none. Encryption needs a hash, such as sha256",
      );
      return;
    }
    expect(settings).toMatchObject({ cipher, hash });
    const { key } = settings!;
    if (hash === "none") {
      expect(key).toBeNull();
      return;
    }
    const envelope = createEnvelope({ cipher, hash, key: key!, fillRandom: fillSystemRandom })!;
    const sealed = new Uint8Array(envelope.sealedLength(100));
    envelope.seal(new Uint8Array(100), 0, 100, sealed, 0);
    expect(envelope.open(sealed, 0, sealed.length, new Uint8Array(100), 0)).toBe(100);
  });

  it.each([
    ["", "none", "none"],
    ["secauth: off", "none", "none"],
    ["secauth: yes", "none", "none"],
    ["secauth: on", "aes256", "sha256"],
    ["secauth: on\ncrypto_hash: sha512", "aes256", "sha512"],
    ["secauth: on\ncrypto_cipher: none", "none", "sha256"],
    ["secauth: on\ncrypto_cipher: none\ncrypto_hash: none", "none", "none"],
    ["secauth: off\ncrypto_cipher: aes128\ncrypto_hash: md5", "aes128", "md5"],
  ])("%j means %s and %s", async (totem, cipher, hash) => {
    const { settings } = await load(totem);
    expect(settings).toMatchObject({ cipher, hash });
    expect(settings!.key === null).toBe(hash === "none");
  });

  const TEXT = "k".repeat(127);
  const firstByte = (bytes: Uint8Array) => bytes[0];

  it("is the default file, or that of keyfile, or the text of key", async () => {
    const secure = "secauth: on\n";
    const [byDefault, byFile, byText, byBoth] = [
      await load(secure),
      await load(`${secure}keyfile: ${folder}/other`),
      await load(`${secure}key: ${TEXT}`),
      await load(`${secure}key: ${TEXT}\nkeyfile: other`),
    ];
    expect(byDefault.settings!.key!.withBytes(firstByte)).toBe(1);
    expect(byFile.settings!.key!.withBytes(firstByte)).toBe(2);
    expect(byFile.warnings).toEqual([expect.stringContaining("has mode 0440 and can be read by its group")]);
    expect(byText.settings!.key!.withBytes(firstByte)).toBe("k".charCodeAt(0));
    // The terminating NUL is part of the key, as in C.
    expect(byText.settings!.key!.lengthBytes).toBe(128);
    // A relative path is resolved against the state directory.
    expect(byBoth.settings!.key!.withBytes(firstByte)).toBe(2);
  });

  it("reports why the key is invalid", async () => {
    writeFileSync(join(folder, "short"), new Uint8Array(100));
    for (const [totem, message] of [
      [`keyfile: ${folder}/none`, `Cannot open the key file ${folder}/none: No such file or directory`],
      [`keyfile: ${folder}`, `Cannot read the key file ${folder}: Is a directory`],
      [`keyfile: ${folder}/short`, `The key in ${folder}/short has 800 bits, but needs at least 1024.`],
      [`key: ${"k".repeat(126)}`, "but has 126"],
    ]) {
      const { error } = await load(`secauth: on\n${totem}`);
      expect(error).toContain(message);
      expect(error).not.toContain("kkk");
    }
  });
});

describe("files as distributions write them", () => {
  const nodes = (...addresses: string[]) =>
    `node {\nname: ${hostname()}\nnodeid: 1\n${addresses.map((address, i) => `ring${i}_addr: ${address}\n`).join("")}}\n`;

  it.each([
    [
      "Debian's package",
      "crypto_cipher: none\ncrypto_hash: none\ncluster_name: debian",
      nodes("127.0.0.1"),
      { cipher: "none", hash: "none", ports: [5405] },
    ],
    [
      "pcs cluster setup",
      "cluster_name: c\ntransport: knet\ncrypto_cipher: aes256\ncrypto_hash: sha256\ncluster_uuid: 0f",
      nodes("127.0.0.1", "127.0.1.1"),
      { cipher: "aes256", hash: "sha256", ports: [5405, 5406] },
    ],
    [
      "Proxmox",
      "cluster_name: p\nconfig_version: 3\ninterface {\nlinknumber: 0\n}\ninterface {\nlinknumber: 1\n}\nip_version: ipv4-6\nlink_mode: passive\nsecauth: on",
      nodes("127.0.0.1", "127.0.1.1"),
      { cipher: "aes256", hash: "sha256", ports: [5405, 5406] },
    ],
    [
      "crmsh",
      "cluster_name: s\ncrypto_cipher: aes256\ncrypto_hash: sha1\ntoken: 5000\ntransport: knet\nlink_mode: passive\ninterface {\nlinknumber: 0\nmcastport: 5410\n}",
      nodes("127.0.0.1"),
      { cipher: "aes256", hash: "sha1", ports: [5410] },
    ],
  ])("start a ring over knet: %s", async (_who, totem, nodelist, { ports, ...suite }) => {
    const path = join(folder, "corosync.conf");
    writeFileSync(path, `totem {\nversion: 2\n${totem}\n}\nnodelist {\n${nodelist}}\n`);
    const { configuration } = await loadConfig(path, {
      testOnly: false,
      defaultKeyFile: join(folder, "default"),
      defaultStateDirectory: folder,
    });
    const settings = nodeSettings(configuration!, () => undefined);
    expect(settings.crypto).toMatchObject({ ...suite, format: "knet" });
    expect(knetLinks(settings.file)).toMatchObject({
      policy: "passive",
      links: ports.map((port) => ({ port })),
    });
  });
});

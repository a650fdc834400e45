import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { address } from "../../test/ip-literal.ts";
import { EXIT_CODES } from "../config-error.ts";
import { checkFile } from "./check-file.ts";
import { type LoadConfigOptions, loadConfig } from "./load-config.ts";
import type { NameService } from "./name-service.ts";

const MIB = 2 ** 20;

describe("loadConfig", () => {
  let directory: string;
  let asked: string[];
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "config-"));
    asked = [];
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  const names: NameService = {
    addresses: async (name) => {
      asked.push(name);
      return name === "one" ? [address("127.0.0.1")] : [];
    },
    hostName: async ({ text }) => {
      asked.push(text);
      return null;
    },
  };

  function load(text: string, options: LoadConfigOptions = {}) {
    const path = join(directory, "corosync.conf");
    writeFileSync(path, text.replaceAll("DIR", directory));
    return loadConfig(path, {
      hostName: "nobody",
      nameService: names,
      defaultStateDirectory: directory,
      ...options,
    });
  }

  const totem = "totem {\nversion: 2\ntransport: udpu\n}\n";
  const node = (host: string, index: number) => `node {\nring0_addr: ${host}\nnodeid: ${index + 1}\n}\n`;
  const nodes = (...addresses: string[]) => `nodelist {\n${addresses.map(node).join("")}}\n`;

  it("lets the daemon, but not a test of the file, find this node by its address on link 1", async () => {
    const text = `totem {\nversion: 2\n}\nnodelist {\nnode {\nnodeid: 7\nname: a\nring0_addr: 192.0.2.77\nring1_addr: 127.0.0.1\n}\n}\n`;
    expect((await load(text, { allowUnresolved: true })).configuration?.localNode).toMatchObject({
      position: 0,
    });
    expect((await load(text)).error?.message).toContain("This host is not in the nodelist");
  });

  it("loads a cluster on loopback with the interfaces of this machine, and asks no name service", async () => {
    const { configuration, error } = await load(totem + nodes("127.0.0.2", "127.0.0.1"));
    expect(error).toBeNull();
    expect(configuration).toMatchObject({ nodeId: 2, bindAddress: "127.0.0.1" });
    expect(asked).toEqual([]);
  });

  it("resolves configured names, and others only to find the local node", async () => {
    const { configuration } = await load(totem + nodes("one"));
    expect(configuration).toMatchObject({ nodeId: 1, members: [{ address: "127.0.0.1" }] });
    expect(asked).toContain("127.0.0.1");
    asked.length = 0;
    await load(totem + nodes("one"), { hostName: "one" });
    expect(asked).toEqual(["one"]);
  });

  it("reads uidgid.d beside the file, with names of the local user database", async () => {
    mkdirSync(join(directory, "uidgid.d/folder"), { recursive: true });
    writeFileSync(join(directory, "uidgid.d/.a"), "uidgid {\nuid: root\ngid: 77\n}\n");
    const { configuration } = await load(totem + nodes("127.0.0.1"));
    expect(configuration?.cmap.keysUnder("uidgid.")).toEqual(["uidgid.config.gid.77", "uidgid.config.uid.0"]);
  });

  it("names the file and line of an error in uidgid.d", async () => {
    mkdirSync(join(directory, "uidgid.d"));
    writeFileSync(join(directory, "uidgid.d/b"), "\nuidgid {\nuser: root\n}\n");
    const { error } = await load(totem + nodes("127.0.0.1"));
    expect(error?.message).toBe(
      `parser error: ${directory}/uidgid.d/b:3: A uidgid section takes only the keys uid and gid`,
    );
  });

  it("says why a file cannot be read", async () => {
    const missing = await loadConfig(join(directory, "none.conf"));
    expect(missing.error).toMatchObject({
      message: `Cannot read ${directory}/none.conf: No such file or directory`,
      exitCode: EXIT_CODES.file,
    });
    const folder = await loadConfig(directory);
    expect(folder.error?.message).toBe(`Cannot read ${directory}: Is a directory`);
  });

  it("checks the key file at its configured path", async () => {
    const secure = totem.replace("}", "secauth: on\nkeyfile: key\n}") + nodes("127.0.0.1");
    expect((await load(secure)).error?.message).toBe(
      "Cannot open the key file key: No such file or directory",
    );
    writeFileSync(join(directory, "key"), new Uint8Array(100));
    expect((await load(secure)).error?.message).toBe("The key in key has 800 bits, but needs at least 1024.");
    writeFileSync(join(directory, "key"), new Uint8Array(5000));
    expect((await load(secure)).configuration?.crypto.keySource).toEqual({ from: "file", path: "key" });
  });

  it("fails if the log file cannot be opened", async () => {
    const log = await load(`${totem}logging {\nlogfile: DIR/no/log\n}\n${nodes("127.0.0.1")}`);
    expect(log.error).toMatchObject({
      exitCode: EXIT_CODES.logging,
      message: `parse error in config: Cannot open the log file ${directory}/no/log: No such file or directory (2).`,
    });
  });

  it("fails if the state directory is a file", async () => {
    writeFileSync(join(directory, "key"), "");
    const state = await load(`${totem}system {\nstate_dir: DIR/key\n}\n${nodes("127.0.0.1")}`);
    expect(state.error).toMatchObject({
      exitCode: EXIT_CODES["state-directory"],
      message: `Cannot use the state directory ${directory}/key: Not a directory`,
    });
  });

  it("takes a hundred thousand keys", { tags: "slow" }, async () => {
    const keys = Array.from({ length: 100_000 }, (_, n) => `key${n}: v\n`).join("");
    const { configuration } = await load(`${totem}${nodes("127.0.0.1")}own {\n${keys}}\n`);
    expect(configuration?.cmap.keysUnder("own.")).toHaveLength(100_000);
  });

  it("refuses a line of a megabyte", async () => {
    const { error } = await load(`a: ${"x".repeat(MIB)}`);
    expect(error?.message).toMatch(/:1: The line is longer than 510 bytes$/);
  });
});

it("checks a file for another host with anyHost, and creates no log file", async () => {
  const directory = mkdtempSync(join(tmpdir(), "config-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const logFile = join(directory, "corosync.log");
  const errors = async (token: string, anyHost: boolean) => {
    const content = Buffer.from(
      `totem {\nversion: 2\ntoken: ${token}\ncrypto_cipher: aes256\ncrypto_hash: sha256\nkeyfile: /missing/key\n}\n` +
        `system {\nstate_dir: /missing\n}\nlogging {\nto_logfile: yes\nlogfile: ${logFile}\n}\n` +
        "nodelist {\nnode {\nname: elsewhere\nnodeid: 1\nring0_addr: 192.0.2.1\n}\n}\n",
    );
    const findings = await checkFile(join(directory, "corosync.conf"), { content, anyHost });
    return findings.filter(({ severity }) => severity === "error");
  };
  expect(await errors("3000", true)).toEqual([]);
  expect(await errors("soon", true)).toMatchObject([{ line: 3 }]);
  expect(existsSync(logFile)).toBe(false);
  expect(await errors("3000", false)).not.toEqual([]);
  expect(existsSync(logFile)).toBe(false);
});

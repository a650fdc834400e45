import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, assert, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { address } from "../../test/ip-literal.ts";
import { checkFile } from "./check-file.ts";
import { loadConfig, readConfiguration } from "./load-config.ts";
import type { NameService } from "./name-service.ts";

let folder: string;
let path: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-read-"));
  path = join(folder, "corosync.conf");
});
afterEach(() => rmSync(folder, { recursive: true }));

const withNode = (lines: string) => `totem {\nversion: 2\n}\nnodelist {\nnode {\n${lines}\n}\n}\n`;

describe("reading the configuration of a daemon that runs", () => {
  it("completes synchronously when all addresses are numeric", () => {
    writeFileSync(path, withNode(`name: ${hostname()}\nring0_addr: 127.0.0.1`));
    const reading = readConfiguration(path);
    assert(!(reading instanceof Promise));
    expect(reading.files.string("nodelist.node.0.ring0_addr")).toBe("127.0.0.1");
  });

  it("resolves names asynchronously, using the files as they were at the call", async () => {
    writeFileSync(path, withNode(`name: ${hostname()}\nring0_addr: some.example`));
    const asked: string[] = [];
    const nameService: NameService = {
      addresses: (name) => {
        asked.push(name);
        return Promise.resolve([address("192.0.2.7")]);
      },
      hostName: () => Promise.resolve(null),
    };
    const reading = readConfiguration(path, { nameService });
    writeFileSync(path, "");
    const { files, environment } = await reading;
    expect(environment.resolve("some.example")[0]?.text).toBe("192.0.2.7");
    expect(asked).toEqual(["some.example"]);
    expect(files.string("nodelist.node.0.ring0_addr")).toBe("some.example");
  });

  it("names what is wrong with the file", () => {
    expect(() => readConfiguration(path)).toThrow(`Cannot read ${path}: No such file or directory`);
    writeFileSync(path, "junk\n");
    expect(() => readConfiguration(path)).toThrow(`parser error: ${path}:1: `);
  });

  it("does not wait for a pipe that nobody writes to", async () => {
    execFileSync("mkfifo", [path]);
    expect((await readConfiguration(path)).files.size).toBe(0);
  });
});

describe("names in uidgid", () => {
  const configure = (lines: string) =>
    writeFileSync(path, `uidgid {\n${lines}\n}\n${withNode("nodeid: 1\nring0_addr: 127.0.0.1")}`);
  const ids = async () => (await readConfiguration(path)).files.keysUnder("uidgid.config.");
  /** Puts a script in the place of getent, or nothing. */
  const directory = (script: string | null) => {
    if (script !== null) writeFileSync(join(folder, "getent"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    vi.stubEnv("PATH", folder);
    onTestFinished(() => void vi.unstubAllEnvs());
  };

  it("come from the name service at a start, a check and a reload", async () => {
    directory(
      'case "$*" in "passwd app") echo app:x:4321:1::/:;; "group App Users") echo users:x:77:app;; esac',
    );
    configure("uid: app\ngid: App Users");
    expect((await loadConfig(path, { defaultStateDirectory: folder })).error).toBeNull();
    expect(await checkFile(path, { anyHost: true })).toEqual([]);
    expect(await ids()).toEqual(["uidgid.config.gid.77", "uidgid.config.uid.4321"]);
  });

  it("are resolved after a line with an error, too, when the file is checked", async () => {
    configure("junk\nuid: root");
    expect(await checkFile(path, { anyHost: true })).toMatchObject([{ line: 2 }]);
  });

  it.each(["no-such-user", "4294967296", "--help", ""])("do not include %j", async (name) => {
    configure(`uid: ${name}\njunk`);
    await expect(ids()).rejects.toThrow(`:2: This host has no user '${name}'`);
  });

  it("let the process continue while the directory is slow", async () => {
    execFileSync("mkfifo", [join(folder, "answer")]);
    directory(`read -r entry <${folder}/answer; echo "$entry"`);
    configure("uid: app");
    const pending = ids();
    await writeFile(join(folder, "answer"), "app:x:4321\n");
    expect(await pending).toEqual(["uidgid.config.uid.4321"]);
  });

  it("are an error if the directory does not answer in time", async () => {
    const timeout = new AbortController();
    const timer = vi.spyOn(AbortSignal, "timeout").mockReturnValue(timeout.signal);
    onTestFinished(() => timer.mockRestore());
    directory("exec /bin/sleep 600");
    configure("uid: app");
    const pending = ids();
    timeout.abort();
    await expect(pending).rejects.toThrow(/:2: .*"getent passwd": no answer within 30 s/);
  });

  it("come from the files in /etc if getent is missing, which the error for other names says", async () => {
    directory(null);
    configure("uid: root\ngid: root");
    expect(await ids()).toEqual(["uidgid.config.gid.0", "uidgid.config.uid.0"]);
    configure("gid: roo");
    await expect(ids()).rejects.toThrow('"getent group": No such file or directory');
  });
});

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { address } from "../../test/ip-literal.ts";
import { readConfiguration } from "./load-config.ts";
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
    const { files, environment } = readConfiguration(path);
    expect(files.string("nodelist.node.0.ring0_addr")).toBe("127.0.0.1");
    expect(environment).not.toBeInstanceOf(Promise);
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
    const { files, environment } = readConfiguration(path, { nameService });
    writeFileSync(path, "");
    expect(environment).toBeInstanceOf(Promise);
    expect((await environment).resolve("some.example")[0]?.text).toBe("192.0.2.7");
    expect(asked).toEqual(["some.example"]);
    expect(files.string("nodelist.node.0.ring0_addr")).toBe("some.example");
  });

  it("names what is wrong with the file", () => {
    expect(() => readConfiguration(path)).toThrow(`Can't read file ${path}: No such file or directory`);
    writeFileSync(path, "junk\n");
    expect(() => readConfiguration(path)).toThrow(`parser error: ${path}:1: `);
  });

  it("does not wait for a pipe that nobody writes to", () => {
    execFileSync("mkfifo", [path]);
    expect(readConfiguration(path).files.size).toBe(0);
  });
});

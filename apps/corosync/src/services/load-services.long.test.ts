import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { createCpgEngine } from "@corosync/cpg";
import type { DefinedEngine } from "@corosync/service/internal";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { loadServices } from "./load-services.ts";

const uid = process.getuid?.() ?? 0;
let folder = "";
let lines: string[] = [];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-load-"));
  lines = [];
});
afterEach(() => rmSync(folder, { recursive: true }));

/** Loads packages by name, with the line of each. */
async function load(...names: string[]) {
  return (await loadUntil(new AbortController().signal, ...names))!;
}

function loadUntil(stopped: AbortSignal, ...names: string[]) {
  const sections = names.map((name, index) => ({
    name,
    settings: new Map([["size", "7"]]),
    position: { file: "corosync.conf", line: index + 3 },
  }));
  const log = (level: string, text: string) => void lines.push(`${level} ${text}`);
  return loadServices({ sections, builtIn: [createCpgEngine()], uid, log, stopped });
}

const engine = (fields = "") => `{
  id: 9, name: "my_count", description: "counting service", subsystem: "COUNT", ipcName: "count",
  unloadPriority: 0, requests: [], messages: [() => undefined], sync: null, start() {}, ${fields}
}`;
const source = (fields = "") =>
  `export const service = { createEngine: (settings) => ({ ...${engine(fields)}, size: settings.get("size") }) };\n`;

function moduleFile(name: string, text = source()): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

describe("loadServices", () => {
  it("returns the built-in services when none is configured", async () => {
    expect((await load()).map(({ name }) => name)).toEqual(["corosync_cpg"]);
  });

  it("loads a module by absolute path or URL, and hands it its settings", async () => {
    const first = moduleFile("one.mjs");
    const second = moduleFile("two.mjs", source('id: 10, name: "my_other", ipcName: null'));
    const engines = await load(first, pathToFileURL(second).href);
    expect(engines.map(({ name }) => name)).toEqual(["corosync_cpg", "my_count", "my_other"]);
    expect(engines[1]).toMatchObject({ size: "7" });
  });

  it.each([
    ["exports", { exports: { ".": { types: "./x.d.ts", default: "./lib/start.js" } } }],
    ["main", { main: "lib/start.js" }],
  ])("finds the module of a package's folder by its %s", async (_what, fields) => {
    mkdirSync(join(folder, "lib"));
    moduleFile("package.json", JSON.stringify({ name: "@me/count", type: "module", ...fields }));
    moduleFile("lib/start.js");
    expect((await load(folder)).map(({ name }) => name)).toEqual(["corosync_cpg", "my_count"]);
  });

  it("resolves a name from its own installation", async () => {
    await expect(load("valibot")).rejects.toThrow(
      /^corosync\.conf:3: .*\/node_modules\/valibot\/\S+ exports no "service" with a function "createEngine"$/,
    );
  });

  it("runs a defined service in a process of its own, even if its name begins with @corosync/", async () => {
    const definition = '{ name: "jobs", id: 22, initial: () => ({}), commands: {} }';
    const inThisProcess = 'createEngine() { throw new Error("it is not isolated"); }';
    const file = moduleFile(
      "jobs.mjs",
      `export const service = { definition: ${definition}, ${inThisProcess} };`,
    );
    // The name leads out of the folder of services, in which a test must not install anything.
    const [, jobs] = await load(`@corosync/../../../../..${file}`);
    onTestFinished(() => (jobs as DefinedEngine).runner.stop());
    expect(jobs?.name).toBe("jobs");
  });

  it("names the line of an upgrade that throws for the initial state", async () => {
    const definition = "{ version: 2, initial: () => ({}), upgrades: { 2: (state) => state.jobs.size } }";
    const file = moduleFile("jobs.mjs", `export const service = { definition: ${definition} };`);
    await expect(load(file)).rejects.toThrow(/'size'\) at .*jobs\.mjs:1:/);
  });

  it("ends with 20 and names file and line when there is no such package", async () => {
    const text =
      "corosync.conf:3: /usr/local/lib/node_modules/@nobody/nothing does not exist. Copy the package there with its node_modules, or give the package's absolute path as the name in the service section";
    await expect(load("@nobody/nothing")).rejects.toMatchObject({ exitCode: 20, message: text });
    expect(lines).toEqual([`error Cannot start the service @nobody/nothing: ${text}`]);
  });

  it.each([
    ["export const other = 1;", 'exports no "service" with a function "createEngine"'],
    ["export const service = { createEngine: 1 };", 'exports no "service" with a function "createEngine"'],
    ["export const service = { createEngine: () => 5 };", "is not an object"],
    [source("id: 7"), "must have an integer id between 8 and 63, but has 7"],
    [source("id: 64"), "must have an integer id between 8 and 63, but has 64"],
    [source("id: 8.5"), "must have an integer id between 8 and 63, but has 8.5"],
    [source('name: ""'), "has no name"],
    [source("description: null"), "has no description"],
    [source("subsystem: 1"), "has no subsystem"],
    [source('ipcName: "../cpg"'), 'has ipcName "../cpg", but it must be null or'],
    [source("ipcName: undefined"), "has ipcName undefined"],
    [source("unloadPriority: null"), "has no unloadPriority"],
    [source("start: 0"), "has no start function"],
    [source("messages: [1]"), "must have an array of handlers in messages"],
    [source("requests: [() => 1]"), "must have an array of handlers in requests"],
    [
      source("sync: { init() {} }"),
      "must set sync to null or to an object with the functions init, process, activate, abort",
    ],
    [source('ipcName: "cpg"'), "the ipcName cpg is already used by corosync_cpg"],
    [source('name: "corosync_cpg"'), "a service named corosync_cpg is already loaded"],
    ["export const service = { createEngine() { throw new Error('no room') } };", "no room"],
    ["throw new Error('broken');", "bad.mjs: broken"],
    ["no module", "bad.mjs: "],
  ])("rejects an invalid service, case %#", async (text, reason) => {
    await expect(load(moduleFile("bad.mjs", text))).rejects.toThrow(reason);
    expect(lines[0]).toContain("corosync.conf:3: ");
  });

  it("stops waiting for a hanging module at the timeout or at shutdown", async () => {
    const file = moduleFile("waits.mjs", `await new Promise(() => {});\n${source()}`);
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    try {
      const loading = load(file);
      vi.advanceTimersByTime(30_000);
      await expect(loading).rejects.toThrow(`corosync.conf:3: ${file}: the module did not load within 30 s`);
    } finally {
      vi.useRealTimers();
    }
    const stop = new AbortController();
    const stopped = loadUntil(stop.signal, file);
    stop.abort();
    expect(await stopped).toBeNull();
    expect(lines).toHaveLength(1);
  });

  it("refuses an id that another package has", async () => {
    const names = [moduleFile("a.mjs"), moduleFile("b.mjs", source('name: "b"'))];
    await expect(load(...names)).rejects.toThrow(
      "corosync.conf:4: the service id 9 is already used by my_count",
    );
  });

  it.each(["./near.mjs", "../up.mjs", "/nowhere/at/all.mjs"])("finds nothing under %s", async (name) => {
    await expect(load(name)).rejects.toThrow(/the path of a service module must be absolute|ENOENT/);
  });

  it("refuses a module that other users can write", async () => {
    const file = moduleFile("one.mjs");
    chmodSync(file, 0o664);
    await expect(load(file)).rejects.toThrow(
      `${file} was not loaded, because ${file} is writable by users other than root and the daemon's user`,
    );
    chmodSync(file, 0o644);
    chmodSync(folder, 0o777);
    await expect(load(file)).rejects.toThrow(`${folder} is writable by`);
    chmodSync(folder, 0o1777);
    expect(await load(file)).toHaveLength(2);
  });

  it.runIf(uid === 0)("loads nothing that belongs to others", async () => {
    const file = moduleFile("one.mjs");
    chownSync(folder, 4242, 4242);
    await expect(load(file)).rejects.toThrow(`${folder} is writable by`);
  });
});

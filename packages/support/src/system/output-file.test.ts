import { spawnSync } from "node:child_process";
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { OutputFile, replaceablePath } from "./output-file.ts";

let folder: string;
const at = (name: string) => join(folder, name);
const textOf = (name: string) => readFileSync(at(name), "utf8");
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "output-file-"));
  writeFileSync(at("file"), "earlier");
});
afterEach(() => rmSync(folder, { recursive: true }));

function write(name: string): string | null {
  using file = new OutputFile(at(name), 0o600);
  writeFileSync(file.descriptor, "new");
  return file.commit();
}

/** Runs `ending` in a process that has written to the file, and has not committed it. */
function runWriter(ending: string) {
  const program = `import { OutputFile } from "${new URL("./output-file.ts", import.meta.url)}";
    const file = new OutputFile(process.argv[1], 0o600);
    fs.writeFileSync(file.descriptor, "new");
    ${ending}`;
  return spawnSync(process.execPath, ["--eval", program, at("file")]);
}

it("the earlier file is replaced by the commit, with the given mode", () => {
  using file = new OutputFile(at("file"), 0o600);
  writeFileSync(file.descriptor, "new");
  expect(textOf("file")).toBe("earlier");
  expect(file.commit()).toBeNull();
  expect([textOf("file"), statSync(at("file")).mode & 0o777, readdirSync(folder)]).toEqual([
    "new",
    0o600,
    ["file"],
  ]);
});

it("a file that is not committed leaves neither data nor listeners behind", () => {
  const listeners = () => ["exit", "SIGINT"].map((event) => process.listenerCount(event));
  const before = listeners();
  new OutputFile(at("file"), 0o600)[Symbol.dispose]();
  expect(() => write("missing/file")).toThrow("ENOENT");
  expect([textOf("file"), readdirSync(folder), listeners()]).toEqual(["earlier", ["file"], before]);
});

it.each(["SIGINT", "SIGTERM", "SIGHUP"])("%s removes the partial file", { tags: "slow" }, (signal) => {
  const ended = runWriter(`process.kill(process.pid, "${signal}"); setInterval(() => {}, 1000);`);
  expect([ended.signal, textOf("file"), readdirSync(folder)]).toEqual([signal, "earlier", ["file"]]);
});

it("an exit removes the partial file", { tags: "slow" }, () => {
  const ended = runWriter("process.exit(7);");
  expect([ended.status, textOf("file"), readdirSync(folder)]).toEqual([7, "earlier", ["file"]]);
});

it.each(["file", "missing"])("a chain of symbolic links leads to the target %s", (target) => {
  symlinkSync(target, at("second"));
  symlinkSync(at("second"), at("first"));
  write("first");
  expect(textOf(target)).toBe("new");
  expect(["first", "second"].map((name) => lstatSync(at(name)).isSymbolicLink())).toEqual([true, true]);
});

it("a link's .. is the parent of the directory that really holds the link", () => {
  mkdirSync(at("real/inner"), { recursive: true });
  symlinkSync("real/inner", at("alias"));
  symlinkSync("../file", at("real/inner/link"));
  write("alias/link");
  expect([textOf("real/file"), textOf("file")]).toEqual(["new", "earlier"]);
});

it("a loop of links is an error", () => {
  symlinkSync("loop", at("loop"));
  expect(() => write("loop")).toThrow("ELOOP");
});

it("the name may be as long as the file system allows", () => {
  const name = "€".repeat(85);
  write(name);
  expect(textOf(name)).toBe("new");
});

it("a device is not replaced", () => {
  expect(replaceablePath("/dev/null")).toBeNull();
});

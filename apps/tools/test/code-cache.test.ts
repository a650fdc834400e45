import { spawnSync } from "node:child_process";
import { copyFileSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";

const RUN = 'require("./code-cache.cjs").run("tool") ? "cached" : "compiled"';
const program = (word: string) => `console.log("${word}"); require("./tool.cjs");`;
let folder: string;

/** Returns all that Node prints. */
function node(...words: string[]): string {
  const { stdout, stderr } = spawnSync(process.execPath, words, { cwd: folder, encoding: "utf8", env: {} });
  return stdout + stderr;
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "code-cache-"));
  copyFileSync(new URL("../code-cache.cjs", import.meta.url), join(folder, "code-cache.cjs"));
  writeFileSync(join(folder, "tool.cjs"), program("old"));
});
afterEach(() => rmSync(folder, { recursive: true }));

describe("the code cache of a program", { timeout: 30_000 }, () => {
  it("is neither needed nor written by a run", () => {
    expect(node("-p", RUN)).toBe("old\ncompiled\n");
    expect(readdirSync(folder).sort()).toEqual(["code-cache.cjs", "tool.cjs"]);
  });

  it("is used only with the flags, the Node and the source that it was made for", () => {
    node("code-cache.cjs", "tool");
    expect(node("-p", RUN)).toBe("old\ncached\n");
    expect(node("--no-lazy", "-p", RUN)).toBe("old\ncompiled\n");
    const otherNode = 'Object.defineProperty(process.versions, "node", { value: "20.19.99" })';
    expect(node("-p", `${otherNode}; ${RUN}`)).toBe("old\ncompiled\n");
    writeFileSync(join(folder, "tool.cjs"), program("new"));
    expect(node("-p", RUN)).toBe("new\ncompiled\n");
  });
});

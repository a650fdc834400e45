import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { Database } from "../src/storage/database.ts";
import { openSqlite } from "../src/storage/sqlite.ts";
import { checkInProcess } from "../src/store/check-database.ts";
import { encodeKey } from "../src/store/entry.ts";
import { NO_LIMIT, stateWith } from "./store/test-state.ts";

const PROGRAM = fileURLToPath(new URL("../dist/thread-main.js", import.meta.url));

let folder: string;
let file: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "check-"));
  file = join(folder, "store.db");
  const { database, set, commit } = stateWith(NO_LIMIT, new Database(openSqlite(file)));
  set("m", "first key");
  commit();
  database.connection.close();
});
afterEach(() => rmSync(folder, { recursive: true }));

describe("the check of a database", () => {
  it("runs in another process, which refuses an index that differs from its table", {
    tags: "slow",
  }, async () => {
    await checkInProcess(PROGRAM, file);
    const bytes = readFileSync(file);
    encodeKey("F").copy(bytes, bytes.lastIndexOf(encodeKey("first key")));
    writeFileSync(file, bytes);
    await expect(checkInProcess(PROGRAM, file)).rejects.toThrow(/damaged: .*index.* Keep the directory/);
  });

  it("does not call it damage when it could not be made", { tags: "slow" }, async () => {
    const program = join(folder, "without-sqlite.mjs");
    writeFileSync(
      program,
      `const { getBuiltinModule } = process;
      process.getBuiltinModule = (name) => (name === "node:sqlite" ? undefined : getBuiltinModule(name));
      await import("${PROGRAM}")`,
    );
    await expect(checkInProcess(program, file)).rejects.toThrow(
      /^The module node:sqlite is not available.*sqlite$/,
    );
  });

  it("fails, and this program goes on, if that process is killed", async () => {
    writeFileSync(join(folder, "dies.cjs"), "process.kill(process.pid, 'SIGKILL')");
    await expect(checkInProcess(join(folder, "dies.cjs"), file)).rejects.toThrow("has ended with SIGKILL");
  });
});

import fs, {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { openDirectory } from "../src/storage/directory.ts";
import { LogFile, storageError } from "../src/storage/log-file.ts";

const OWNER = "the store of node 1";
const HEADER_BYTES = 4096;
let folder: string;
let directory: string;
let file: string;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "log-file-"));
  // Longer than the path of a socket may be.
  directory = join(folder, "a".repeat(120), "state");
  file = join(directory, "log");
  const disk = await open(directory);
  await disk.replace(["chunk 1", "chunk 2"], () => "record 1");
  await disk.append("record 2");
  await disk.replace(["unfinished"], () => null);
  await disk.append("record 3");
  await disk.close();
});
afterEach(() => rmSync(folder, { recursive: true }));

async function open(path: string, owner = OWNER) {
  const log = new LogFile(await openDirectory(path), owner, { nowMs: () => 0, yield: async () => {} });
  const saved = { texts: [] as string[], isCopy: false };
  try {
    log.load({
      load: (frames, isCopy) => {
        saved.texts = Array.from(frames, ({ payload }) => `${payload}`);
        saved.isCopy = isCopy();
      },
    });
  } catch (error) {
    await log.close();
    throw storageError(path, error);
  }
  return {
    saved,
    append: (text: string) => log.append(Buffer.from(text)),
    replace: (chunks: string[], text: () => string | null) =>
      log.replace(
        chunks.map((chunk) => Buffer.from(chunk)),
        () => (text() === null ? null : Buffer.from(text()!)),
      ),
    close: () => log.close(),
  };
}

async function read(from = directory) {
  const disk = await open(from);
  await disk.close();
  return disk.saved;
}
const ALL = ["chunk 1", "chunk 2", "record 1", "record 2", "record 3"];

it("reads what was written, and distinguishes a copied directory from a moved one", async () => {
  cpSync(directory, join(folder, "copy"), { recursive: true, preserveTimestamps: true });
  renameSync(directory, join(folder, "moved"));
  expect(await read(join(folder, "moved"))).toEqual({ texts: ALL, isCopy: false });
  expect(await read(join(folder, "copy"))).toEqual({ texts: ALL, isCopy: true });
});

it("does not take a clean restart for a restored backup where the system has no birth times", async () => {
  const { statSync } = fs;
  const withoutStatx = vi.spyOn(fs, "statSync").mockImplementation(((
    path: string,
    options: { bigint: true },
  ) => {
    const stats = statSync(path, options);
    return stats && Object.assign(stats, { birthtimeNs: stats.ctimeNs });
  }) as never);
  syncBuiltinESMExports();
  onTestFinished(() => {
    withoutStatx.mockRestore();
    syncBuiltinESMExports();
  });
  const disk = await open(directory);
  await disk.replace(["chunk"], () => "record");
  await disk.append("later");
  await disk.close();
  cpSync(directory, join(folder, "copy"), { recursive: true });
  expect([(await read()).isCopy, (await read(join(folder, "copy"))).isCopy]).toEqual([false, true]);
});

it("removes an unfinished snapshot, when it is given up and at the next start", async () => {
  expect(fs.readdirSync(directory)).not.toContain("log.new");
  writeFileSync(`${file}.new`, "the start of a snapshot");
  expect((await read()).texts).toEqual(ALL);
  expect(fs.readdirSync(directory)).not.toContain("log.new");
});

it.each([[["log", "stamp"]], [["log"]]])(
  "recognizes a backup of %j that is written over the files",
  async (names) => {
    const backup = names.map((name) => readFileSync(join(directory, name)));
    const disk = await open(directory);
    await disk.append("record 4");
    await disk.close();
    expect((await read()).isCopy).toBe(false);
    for (const [i, name] of names.entries()) writeFileSync(join(directory, name), backup[i]!);
    expect(await read()).toEqual({ texts: ALL, isCopy: true });
    // It stays a copy until the member has written a snapshot under its new id.
    const restored = await open(directory);
    expect(restored.saved.isCopy).toBe(true);
    await restored.replace(["chunk"], () => "record");
    await restored.close();
    expect((await read()).isCopy).toBe(false);
  },
);

it("appends when the stamp cannot be replaced, and takes a log without a stamp for a copy", async () => {
  mkdirSync(join(directory, "stamp.new"));
  const disk = await open(directory);
  await disk.append("record 4");
  await disk.close();
  expect(await read()).toEqual({ texts: [...ALL, "record 4"], isCopy: false });
  writeFileSync(join(directory, "stamp"), "[{");
  expect((await read()).isCopy).toBe(true);
  rmSync(join(directory, "stamp"));
  expect((await read()).isCopy).toBe(true);
});

it.each<[string, () => void]>([
  ["deleted", () => rmSync(file)],
  ["truncated", () => writeFileSync(file, readFileSync(file).subarray(0, -1))],
  ["moved with its directory", () => renameSync(directory, join(folder, "moved"))],
  [
    "replaced by a copy",
    () => {
      cpSync(file, `${file}.copy`);
      renameSync(`${file}.copy`, file);
    },
  ],
])("fails every write once the log has been %s", async (_, change) => {
  const disk = await open(directory);
  change();
  const gone = 'The file "log" was deleted, moved, truncated or replaced';
  await expect(disk.append("record 4")).rejects.toThrow(gone);
  await expect(disk.replace(["chunk"], () => "record")).rejects.toThrow(gone);
  await disk.close();
});

it("refuses a file in which any byte is changed or any end is missing, and leaves it as it is", async () => {
  const whole = readFileSync(file);
  for (let at = 0; at < whole.length; at = at === 9 ? HEADER_BYTES : at + 1) {
    const changed = Buffer.from(whole);
    changed[at]! ^= 0x10;
    for (const damaged of [changed, whole.subarray(0, at)]) {
      writeFileSync(file, damaged);
      await expect(read(), `byte ${at}`).rejects.toMatchObject({ code: "CS_ERR_FAILED_OPERATION" });
      expect(readFileSync(file).equals(damaged)).toBe(true);
    }
  }
});

it.each([Buffer.alloc(100), Buffer.from("part of a frame")])(
  "drops a write that a power cut interrupted",
  async (tail) => {
    appendFileSync(file, tail);
    const disk = await open(directory);
    await disk.append("record 4");
    await disk.close();
    expect((await read()).texts).toEqual([...ALL, "record 4"]);
  },
);

it("refuses a directory that is in use, belongs to another, or holds something else", async () => {
  const disk = await open(directory);
  await expect(read()).rejects.toMatchObject({ code: "CS_ERR_BUSY" });
  await disk.close();
  await expect(open(directory, "the store of node 2")).rejects.toThrow(
    "it belongs to the store of node 1, not to the store of node 2",
  );
  await expect(read(folder)).rejects.toThrow("use an empty directory");
});

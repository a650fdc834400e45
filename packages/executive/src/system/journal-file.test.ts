import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { files, setUsesThreadPool, syncDirectory } from "@corosync/support/system";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { DiskJournalFile } from "./journal-file.ts";
import { StateDirectory } from "./state-directory.ts";

vi.mock("node:fs", async (importOriginal) => {
  const real = await importOriginal<typeof fs>();
  return { ...real, write: vi.fn(real.write) };
});
vi.mock("@corosync/support/system", async (importOriginal) => {
  const real = await importOriginal<typeof import("@corosync/support/system")>();
  return { ...real, syncDirectory: vi.fn(real.syncDirectory) };
});

// A worker thread would not call the mock of `write`.
setUsesThreadPool(true);

const NAME = "jobs.journal";
const FULL = new Error("ENOSPC");
type Write = (
  fd: number,
  bytes: Uint8Array,
  at: number,
  length: number,
  position: number,
  done: Written,
) => void;
type Written = (error: Error | null, count: number) => void;
const write = vi.mocked(fs.write as Write);

let folder: string;
let path: string;
let file: DiskJournalFile;
beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), "journal-file-"));
  path = join(folder, NAME);
  file = new DiskJournalFile(new StateDirectory(folder, () => undefined), path, 0o600);
  write.mockClear();
  return () => {
    file.close();
    fs.rmSync(folder, { recursive: true });
  };
});

const replace = (chunks: Iterable<Uint8Array>) => new Promise((done) => file.replace(chunks, done));
const create = (...texts: string[]) => replace(texts.map((text) => Buffer.from(text)));
const append = (offset: number, text: string) =>
  new Promise((done) => file.append(offset, Buffer.from(text), done));
const setAside = () => new Promise((done) => file.setAside(done));
const read = (offset: number, length: number) =>
  new Promise((done) =>
    file.read(offset, length, (result) => done(result instanceof Error ? result : `${Buffer.from(result)}`)),
  );
/** The contents of a file, without the zeros at its end. */
const textOf = (name = path) => fs.readFileSync(name, "utf8").replace(/\0+$/, "");

describe("the staged journal", () => {
  const stage = (offset: number, text: string) =>
    new Promise((done) => file.stage(offset, Buffer.from(text), done));
  const install = (keepsPrevious: boolean) => new Promise((done) => file.install(keepsPrevious, done));
  const readPrevious = () => new Promise((done) => file.readPrevious(1, 2, (result) => done(`${result}`)));

  it("replaces the journal, which is kept as the previous one until the next replacement", async () => {
    await create("old");
    await stage(0, "abandoned");
    expect([await stage(0, "n"), await append(3, "er"), await stage(1, "ew")]).toEqual([null, null, null]);
    expect([await install(true), await append(3, "est")]).toEqual([true, null]);
    expect([textOf(), textOf(`${path}.previous`), await readPrevious()]).toEqual(["newest", "older", "ld"]);
    expect([fs.statSync(path).mode & 0o777, await file.isDisplaced()]).toEqual([0o600, false]);
    await stage(0, "received");
    await install(false);
    expect(fs.readdirSync(folder)).toEqual([NAME]);
  });

  it("is not installed if something has removed it", async () => {
    await create("old");
    await stage(0, "n");
    fs.rmSync(`${path}.next`);
    expect([await stage(1, "ew"), await install(true), textOf()]).toEqual([null, false, "old"]);
  });

  it("can be discarded", async () => {
    await stage(0, "new");
    await new Promise<void>((done) => file.discard("staged", done));
    expect(fs.readdirSync(folder)).toEqual([]);
  });
});

/** Makes the next system call write only this many bytes, as on a disk that is almost full. */
function writeOnly(count: number): void {
  write.mockImplementationOnce((fd, bytes, at, _length, position, done) =>
    done(null, fs.writeSync(fd, bytes, at, count, position)),
  );
}

describe("read", () => {
  it("returns the bytes that exist, and none at the end or without a file", async () => {
    expect(await read(0, 10)).toBe("");
    await create("abc", "def");
    expect([await read(1, 3), await read(4, 10), await read(6, 10)]).toEqual(["bcd", "ef", ""]);
  });

  it("reports any other error", async () => {
    fs.mkdirSync(path);
    expect(await read(0, 10)).toMatchObject({ code: "EISDIR" });
  });
});

describe("append", () => {
  it("pads the file with zeros, so that the next writes do not change its size", async () => {
    await create("x".repeat(96));
    expect(await append(96, "abcd")).toBeNull();
    const sizes = [fs.statSync(path).size];
    for (const [offset, text] of [
      [100, "e".repeat(25)],
      [125, "fgh"],
    ] as const) {
      await append(offset, text);
      sizes.push(fs.statSync(path).size);
    }
    expect([sizes, textOf().slice(96)]).toEqual([[125, 125, 160], `abcd${"e".repeat(25)}fgh`]);
  });

  it("pads with at most 1 MiB", async () => {
    await create("");
    fs.truncateSync(path, 2 ** 30);
    await append(2 ** 30, "a");
    expect(fs.statSync(path).size).toBe(2 ** 30 + 1 + 2 ** 20);
  });

  it.runIf(process.platform === "linux")("writes through a descriptor that syncs each write", async () => {
    await create("");
    await append(0, "a");
    const info = fs.readFileSync(`/proc/self/fdinfo/${write.mock.calls[0]![0]}`, "utf8");
    const flags = Number.parseInt(/^flags:\s+(\d+)/m.exec(info)![1]!, 8);
    expect(flags & fs.constants.O_DSYNC).toBe(fs.constants.O_DSYNC);
  });

  it("syncs the directory after each replacement, and only then", async () => {
    const counts: number[] = [];
    for (const step of [() => create("a"), () => undefined, () => create("ab", "c")]) {
      await step();
      vi.mocked(syncDirectory).mockClear();
      await append(textOf().length, "b");
      counts.push(vi.mocked(syncDirectory).mock.calls.length);
    }
    expect([counts, textOf()]).toEqual([[1, 0, 1], "abcb"]);
  });

  it("cuts off the remains of a torn write", async () => {
    fs.writeFileSync(path, `abc${"torn".repeat(100)}`);
    await append(3, "d");
    expect(textOf()).toBe("abcd");
  });

  it("cuts off its own later writes", async () => {
    await create("a");
    await append(1, "b".repeat(100));
    await append(1, "c");
    expect(textOf()).toBe("ac");
  });

  it("continues a short write, and does not need room for the padding", async () => {
    await create("abc");
    writeOnly(2);
    writeOnly(3);
    expect(await append(3, "defgh")).toBeNull();
    expect([fs.readFileSync(path, "utf8"), write.mock.calls.length]).toEqual(["abcdefgh", 2]);
  });

  it("reports a failed write, of which the next write leaves nothing", async () => {
    await create("abc");
    writeOnly(50);
    write.mockImplementationOnce((_fd, _bytes, _at, _length, _position, done) => done(FULL, 0));
    expect(await append(3, "x".repeat(100))).toBe(FULL);
    expect([await append(3, "d"), textOf()]).toEqual([null, "abcd"]);
  });

  it("neither creates a missing file nor fills a gap, however often it is tried", async () => {
    expect([await append(0, "a"), fs.readdirSync(folder)]).toMatchObject([{ code: "ENOENT" }, []]);
    await create("ab");
    for (let count = 0; count < 2; count++)
      expect(await append(3, "d")).toEqual(new Error(`${path} has been truncated or replaced`));
    expect(textOf()).toBe("ab");
  });
});

describe("replace", () => {
  it("creates a file that only its owner can read, also over the remains of an earlier attempt", async () => {
    fs.writeFileSync(`${path}.new`, "remains", { mode: 0o644 });
    expect(await create("a", "b")).toBeNull();
    expect([textOf(), fs.statSync(path).mode & 0o777, fs.readdirSync(folder)]).toEqual(["ab", 0o600, [NAME]]);
  });

  it("leaves the old file unchanged and usable after an error, and removes the partial file", async () => {
    function* failing() {
      yield Buffer.from("new");
      throw FULL;
    }
    await create("a");
    await append(1, "b");
    expect([await replace(failing()), textOf(), fs.readdirSync(folder)]).toEqual([FULL, "ab", [NAME]]);
    expect([await append(2, "c"), textOf()]).toEqual([null, "abc"]);
  });
});

describe("setAside", () => {
  it("keeps each file under a second name, which its replacement does not reach", async () => {
    const kept: unknown[] = [];
    for (const text of ["a", "b"]) {
      await create(text);
      await append(1, "+");
      kept.push(await setAside());
      expect(textOf()).toBe(`${text}+`);
    }
    await create("c");
    expect(kept).toEqual(new Array(2).fill(expect.stringMatching(/\/jobs\.journal\.unused-[0-9a-f]{8}$/)));
    expect((kept as string[]).map((name) => textOf(name))).toEqual(["a+", "b+"]);
  });

  it("syncs the directory before the file can be replaced", async () => {
    await create("a");
    vi.mocked(syncDirectory).mockRejectedValueOnce(FULL);
    expect(await setAside()).toBe(FULL);
  });

  it("copies the file if the file system has no hard links", async () => {
    await create("a");
    vi.spyOn(files, "link").mockRejectedValueOnce(new Error("EPERM"));
    const kept = (await setAside()) as string;
    await create("b");
    expect(textOf(kept)).toBe("a");
  });

  it("returns null without a file", async () => {
    expect(await setAside()).toBeNull();
  });
});

it("rewrite writes the bytes in their place, and discards nothing", async () => {
  await create("abcd");
  expect(await new Promise((done) => file.rewrite(1, Buffer.from("BC"), done))).toBeNull();
  expect(textOf()).toBe("aBCd");
});

describe("isDisplaced", () => {
  const START = "x".repeat(100);

  it("is false for the node's own writes, a new mode and a second name", async () => {
    expect(await file.isDisplaced()).toBe(false);
    for (const text of [START, "short"]) {
      await create(text);
      expect(await file.isDisplaced()).toBe(false);
      for (const next of ["first", "other"]) {
        file.close();
        await append(text.length, next);
        expect(await file.isDisplaced()).toBe(false);
      }
      await setAside();
      fs.chmodSync(path, 0o640);
      expect(await file.isDisplaced()).toBe(false);
    }
  });

  it.each([
    ["removed", () => fs.rmSync(path)],
    ["truncated", () => fs.truncateSync(path, 10)],
    ["replaced with another file", () => fs.renameSync(`${path}.old`, path)],
    ["overwritten with an older copy of the same size", () => fs.copyFileSync(`${path}.old`, path)],
  ])("is true once for a file that has been %s, even after further writes", async (_, change) => {
    await create(START);
    await append(100, "a");
    fs.copyFileSync(path, `${path}.old`);
    await append(101, "b");
    expect(await file.isDisplaced()).toBe(false);
    change();
    await append(102, "c");
    expect([await file.isDisplaced(), await file.isDisplaced()]).toEqual([true, false]);
  });

  it("is true for a file that has only been read, and no write reaches its replacement", async () => {
    fs.writeFileSync(path, "own");
    await read(0, 3);
    fs.writeFileSync(`${path}.old`, "other");
    fs.renameSync(`${path}.old`, path);
    expect(await append(3, "d")).toBeInstanceOf(Error);
    expect([await file.isDisplaced(), textOf()]).toEqual([true, "other"]);
  });

  it("is followed by a replacement that creates the directory again", async () => {
    await create("a");
    fs.rmSync(folder, { recursive: true });
    expect([await file.isDisplaced(), await create("b"), textOf()]).toEqual([true, null, "b"]);
  });
});

it("close lets the current write finish, and a later write opens the file again", async () => {
  await create("a");
  const appended = append(1, "b");
  file.close();
  expect(await appended).toBeNull();
  expect([await append(2, "c"), textOf()]).toEqual([null, "abc"]);
});

it("a write that begins just after close succeeds", async () => {
  await create("a");
  await append(1, "b");
  file.close();
  expect([await append(2, "c"), await append(3, "d"), textOf()]).toEqual([null, null, "abcd"]);
});

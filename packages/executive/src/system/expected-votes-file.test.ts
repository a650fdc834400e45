import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { ExpectedVotesFile } from "./expected-votes-file.ts";
import { StateDirectory } from "./state-directory.ts";

const PERMISSION_BITS = 0o777;

let folder: string;
let warnings: string[];
const file = () =>
  new ExpectedVotesFile(new StateDirectory(folder, () => undefined), (text) => warnings.push(text));
const permissions = () => statSync(join(folder, "ev_tracking")).mode & PERMISSION_BITS;
const content = () => readFileSync(join(folder, "ev_tracking")).toString("hex");

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "ev-tracking-"));
  warnings = [];
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

describe("the file of tracked expected votes (spec services-quorum-cmap-cfg 3.12)", () => {
  it("starts with four zero bytes and mode 0700, as C makes it", () => {
    expect(file().load()).toBe(0);
    expect(content()).toBe("00000000");
    expect(permissions()).toBe(0o700);
  });

  it("is honoured when it is there, also one that C wrote", () => {
    writeFileSync(join(folder, "ev_tracking"), Uint8Array.of(7, 0, 0, 0));
    expect(file().load()).toBe(7);
  });

  it("keeps the last of many values, leaves nothing else behind, and the next run reads it", async () => {
    const first = file();
    first.load();
    for (let votes = 1; votes <= 50; votes++) first.save(votes);
    await first.written();
    expect(file().load()).toBe(50);
    expect(readdirSync(folder)).toEqual(["ev_tracking"]);
    expect(permissions()).toBe(0o700);
    expect(warnings).toEqual([]);
  });

  it("writes a value that is saved just as the previous write ends", async () => {
    const directory = new StateDirectory(folder, () => undefined);
    const firstWrite = Promise.resolve();
    const votes = new ExpectedVotesFile(directory, (text) => warnings.push(text));
    const write = vi.spyOn(directory, "write").mockReturnValueOnce(firstWrite);
    votes.save(1);
    await firstWrite;
    votes.save(2);
    await votes.written();
    expect(write).toHaveBeenCalledTimes(2);
    expect(votes.load()).toBe(2);
  });

  it.each([[""], ["01"], ["010203"]])("is reinitialized when it is too short: '%s'", (hex) => {
    writeFileSync(join(folder, "ev_tracking"), Buffer.from(hex, "hex"));
    expect(file().load()).toBe(0);
    expect(content()).toBe("00000000");
  });

  it("warns and fails when it cannot be made", () => {
    rmSync(folder, { recursive: true });
    expect(() => file().load()).toThrow();
    expect(warnings).toEqual([`Cannot create ${join(folder, "ev_tracking")}`]);
  });

  it("is not taken for missing when it cannot be read", () => {
    mkdirSync(join(folder, "ev_tracking"));
    expect(() => file().load()).toThrow("EISDIR: illegal operation on a directory, read");
    expect(warnings).toEqual([`Cannot read ${join(folder, "ev_tracking")}`]);
  });

  it("warns when it cannot be written, and continues", async () => {
    const store = file();
    store.load();
    rmSync(folder, { recursive: true });
    writeFileSync(folder, "");
    store.save(5);
    await store.written();
    expect(warnings).toEqual([
      expect.stringContaining(`Cannot save the expected votes in ${join(folder, "ev_tracking")}: ENOTDIR`),
    ]);
    rmSync(folder);
    mkdirSync(folder);
    store.save(6);
    await store.written();
    expect(file().load()).toBe(6);
  });
});

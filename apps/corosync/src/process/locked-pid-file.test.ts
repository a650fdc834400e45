import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { lockPidFile } from "./pid-file.ts";

let folder = "";
let path = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-pid-"));
  path = join(folder, "corosync.pid");
});
afterEach(() => rmSync(folder, { recursive: true }));

const free = { lockRecord: () => true };
const taken = { lockRecord: () => false };

describe("the locked pid file", () => {
  it("contains the pid and a newline, with mode 0640, until it is released", () => {
    const file = lockPidFile(path, 4711, free);
    expect(readFileSync(path, "latin1")).toBe("4711\n");
    expect(statSync(path).mode & 0o777).toBe(0o640);
    file.release();
    expect(existsSync(path)).toBe(false);
  });

  it("overwrites a dead daemon's file, even a longer one", () => {
    writeFileSync(path, "1234567890\n");
    lockPidFile(path, 5, free).release();
    writeFileSync(path, "1234567890\n");
    const file = lockPidFile(path, 5, free);
    expect(readFileSync(path, "latin1")).toBe("5\n");
    file.release();
  });

  it("exits with 18 and leaves the lock holder's file unchanged", () => {
    writeFileSync(path, "1\n");
    expect(() => lockPidFile(path, 5, taken)).toThrow(
      expect.objectContaining({
        exitCode: 18,
        message: "A Corosync daemon is already running on this host. Only one daemon can run at a time.",
      }),
    );
    expect(readFileSync(path, "latin1")).toBe("1\n");
  });

  it("locks the new file if the holder removes the old one meanwhile", () => {
    writeFileSync(path, "1\n");
    let locks = 0;
    const file = lockPidFile(path, 5, {
      lockRecord: () => {
        if (++locks === 1) unlinkSync(path);
        return true;
      },
    });
    expect(locks).toBe(2);
    expect(readFileSync(path, "latin1")).toBe("5\n");
    file.release();
  });

  it("does not remove a file that another process has replaced", () => {
    const file = lockPidFile(path, 5, free);
    renameSync(path, `${path}.old`);
    writeFileSync(path, "6\n");
    file.release();
    expect(readFileSync(path, "latin1")).toBe("6\n");
  });

  it("fails with 17 and the reason", () => {
    mkdirSync(path);
    const text = `Cannot create the pid file ${path}: Is a directory`;
    expect(() => lockPidFile(path, 5, free)).toThrow(
      expect.objectContaining({ exitCode: 17, message: text }),
    );
    const below = join(folder, "none", "corosync.pid");
    expect(() => lockPidFile(below, 5, free)).toThrow(/pid file .*: No such file or directory$/);
    const refused = {
      lockRecord: () => {
        throw Object.assign(new Error("ENOLCK"), { code: "ENOLCK", errno: -37 });
      },
    };
    expect(() => lockPidFile(join(folder, "b"), 5, refused)).toThrow(/: No locks available$/);
  });
});

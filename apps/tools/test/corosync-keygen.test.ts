import { execFileSync } from "node:child_process";
import fs, {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { type KeygenIo, runKeygen } from "../src/keygen/corosync-keygen.ts";
import { checkedOutput } from "./json-lines.ts";
import { withoutProse } from "./without-prose.ts";

interface KeygenRecord {
  readonly situation: string;
  readonly argv: readonly string[];
  readonly exit: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly uid?: number;
}

const vectors = new URL("./vectors/corosync-keygen.json", import.meta.url);
const { records } = JSON.parse(readFileSync(vectors, "utf8")) as { records: readonly KeygenRecord[] };

describe("corosync-keygen", () => {
  let root: string;
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "keygen-"));
    mkdirSync(join(root, "etc/corosync"), { recursive: true });
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  /** Runs the tool with all paths except devices redirected to a temporary folder. */
  function run(
    args: readonly string[],
    refuseCreation = false,
    created: (descriptor: number) => number = (descriptor) => descriptor,
  ) {
    let stdout = "";
    let stderr = "";
    const io: KeygenIo = {
      stdout: (text) => {
        stdout += text;
      },
      stderr: (text) => {
        stderr += text;
      },
      open: (path, flags, mode) => {
        if (refuseCreation && flags === "w") throw Object.assign(new Error("refused"), { code: "EACCES" });
        const descriptor = openSync(path.startsWith("/dev/") ? path : join(root, path), flags, mode);
        return flags === "w" ? created(descriptor) : descriptor;
      },
    };
    const exit = runKeygen(args, io);
    return { exit, stdout: checkedOutput("corosync-keygen", args, stdout), stderr };
  }

  it.each(records.map((record) => [record.argv.join(" "), record] as const))("%s", (_line, record) => {
    const ours = run(record.argv.slice(1), record.uid !== undefined);
    expect(ours).toEqual(withoutProse(record));
  });

  it("describes the written key in JSON", () => {
    const stdout = '{"ok":true,"keyFile":"/key","randomFile":"/dev/urandom","sizeBytes":128}\n';
    expect(run(["--json", "-k", "/key", "-s", "128"])).toEqual({ exit: 0, stdout, stderr: "" });
    expect(readFileSync(join(root, "key"))).toHaveLength(128);
  });

  it.each([
    ["-x", "CS_ERR_INVALID_PARAM", "invalid option"],
    ["-s1", "CS_ERR_INVALID_PARAM", 'between 128 and 4096 bytes, but is "1"'],
    ["-r/none", "CS_ERR_LIBRARY", "No such file"],
    ["-k/key", "CS_ERR_ACCESS", "Permission denied"],
  ])("reports the failure of %s in JSON", (arg, error, reason) => {
    const { stdout, ...rest } = run([arg, "--json"], true);
    expect(JSON.parse(stdout)).toEqual({ ok: false, error, reason: expect.stringContaining(reason) });
    expect(run([arg], true)).toMatchObject(rest);
  });

  it("writes a key of the size asked for, readable by its owner only", () => {
    expect(run(["-s", "1024", "-k", "/etc/corosync/key"]).exit).toBe(0);
    const file = join(root, "etc/corosync/key");
    const content = readFileSync(file);
    expect(content).toHaveLength(1024);
    expect(new Set(content).size).toBeGreaterThan(100);
    expect(statSync(file).mode & 0o7777).toBe(0o400);
  });

  it("replaces a longer file and restricts its permissions", () => {
    const file = join(root, "etc/corosync/key");
    writeFileSync(file, "x".repeat(5000), { mode: 0o644 });
    expect(run(["-k", "/etc/corosync/key"]).exit).toBe(0);
    expect(readFileSync(file)).toHaveLength(256);
    expect(statSync(file).mode & 0o7777).toBe(0o400);
  });

  it("copies the bytes of the random file unchanged", () => {
    const bytes = Uint8Array.from({ length: 300 }, (_, index) => index % 251);
    writeFileSync(join(root, "dice"), bytes);
    expect(run(["-r", "/dice", "-s", "128"]).exit).toBe(0);
    expect(readFileSync(join(root, "etc/corosync/authkey"))).toEqual(Buffer.from(bytes.subarray(0, 128)));
  });

  it("fails without writing a key when the random file is too short", () => {
    writeFileSync(join(root, "dice"), new Uint8Array(100));
    expect(run(["-r", "/dice"])).toEqual({
      exit: 1,
      stdout:
        "Corosync Cluster Engine Authentication key generator.\n" +
        "Gathering 2048 bits for key from /dice.\n" +
        "Waiting for 1248 more random bits.\n",
      stderr: "corosync-keygen: /dice contains too few bytes to generate the key\n",
    });
    expect(() => statSync(join(root, "etc/corosync/authkey"))).toThrow("ENOENT");
  });

  it.each([
    [3, "Cannot restrict the key file to mode 0400: Bad file descriptor", "closed"],
    [4, "Cannot write /etc/corosync/authkey: Bad file descriptor", "read only"],
  ])("exits with %i and reports: %s", (code, text, state) => {
    const outcome = run([], false, (descriptor) => {
      closeSync(descriptor);
      return state === "closed" ? descriptor : openSync(join(root, "etc/corosync/authkey"), "r");
    });
    expect([outcome.exit, outcome.stderr]).toEqual([code, `corosync-keygen: ${text}\n`]);
  });

  it("exits with 4 if the key cannot be synced to disk", () => {
    const sync = vi.spyOn(fs, "fsyncSync").mockImplementation(() => {
      throw Object.assign(new Error("refused"), { code: "ENOSPC" });
    });
    syncBuiltinESMExports();
    onTestFinished(() => {
      sync.mockRestore();
      syncBuiltinESMExports();
    });
    expect(run([])).toMatchObject({
      exit: 4,
      stderr: "corosync-keygen: Cannot write /etc/corosync/authkey: No space left on device\n",
    });
  });

  it("writes the key to a pipe, which cannot be synced", () => {
    const pipe = join(root, "pipe");
    execFileSync("mkfifo", [pipe]);
    const reader = openSync(pipe, "r+");
    onTestFinished(() => closeSync(reader));
    expect(run(["-k", "/pipe"])).toMatchObject({ exit: 0, stderr: "" });
  });

  it("rejects a directory as the random file", () => {
    expect(run(["-r", "/etc"])).toMatchObject({
      exit: 1,
      stderr: "corosync-keygen: Cannot read /etc: Is a directory\n",
    });
  });
});

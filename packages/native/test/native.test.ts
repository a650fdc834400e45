// @module-tag slow
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";

/** A command prefix that drops privileges when the tests run as root. */
const UNPRIVILEGED = process.getuid?.() === 0 ? ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] : [];
const ENTRY = new URL("../dist/index.js", import.meta.url).href;

/** Runs statements that use `native` in a child process, to contain their effects, and returns its output. */
function run(statements: string, wrapper: readonly string[] = []): string {
  const program = `import { closeSync, openSync, readdirSync, readFileSync } from "node:fs";
    import { spawnSync } from "node:child_process";
    import { loadNative } from ${JSON.stringify(ENTRY)};
    const native = await loadNative((reason) => console.log("failed:", reason));
    const attempt = (action) => { try { return action(); } catch (error) { return error.code; } };
    ${statements}`;
  const [command, ...args] = [...wrapper, process.execPath, "--input-type=module", "--eval", program];
  const { stdout, stderr, status } = spawnSync(command!, args, { encoding: "utf8" });
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  return stdout;
}

const setsPriority = spawnSync("chrt", ["--rr", "1", "true"]).status === 0;

describe("loadNative", () => {
  it("loads the system calls", () => {
    expect(run("console.log(native.maxRealtimePriority)")).toBe("99\n");
  });

  it("returns null with a reason when koffi is missing", () => {
    const hook = `(name, context, next) => {
      if (name === "koffi") throw new Error("no koffi");
      return next(name, context);
    }`;
    const register = `import { registerHooks } from "node:module"; registerHooks({ resolve: ${hook} });`;
    const loader = `data:text/javascript,${encodeURIComponent(register)}`;
    expect(run("console.log(native)", ["env", `NODE_OPTIONS=--import ${loader}`])).toBe(
      "failed: no koffi\nnull\n",
    );
  });
});

it("loadNative returns null with another major version of koffi", () => {
  const hook = `(url, context, next) => url.endsWith("/node_modules/koffi/index.cjs")
    ? { format: "commonjs", source: 'exports.version = "2.16.4"', shortCircuit: true }
    : next(url, context)`;
  const register = `import { registerHooks } from "node:module"; registerHooks({ load: ${hook} });`;
  const options = `NODE_OPTIONS=--import data:text/javascript,${encodeURIComponent(register)}`;
  expect(run("console.log(native)", ["env", options])).toBe(
    "failed: koffi 2.16.4 is installed, but version 3 is needed\nnull\n",
  );
});

it.each(["platform", "arch"])("loadNative returns null on an unsupported %s", (field) => {
  const pretend = `Object.defineProperty(process, "${field}", { value: "other" });`;
  const again = `console.log(await loadNative((reason) => console.log(reason)));`;
  const platform = field === "platform" ? `other on ${process.arch}` : "linux on other";
  expect(run(pretend + again)).toBe(`unsupported platform: ${platform}\nnull\n`);
});

it("rounds ring buffers as libqb does: to at least 16 KiB on PowerPC, and to a page on arm64", () => {
  const pageBytes = Number(spawnSync("getconf", ["PAGESIZE"], { encoding: "utf8" }).stdout);
  const output = run(`for (const value of ["ppc64", "arm64"]) {
    Object.defineProperty(process, "arch", { value });
    console.log(native.shareMemory().pageBytes);
  }`);
  expect(output).toBe(`${Math.max(pageBytes, 16_384)}\n${pageBytes}\n`);
});

describe("setRealtimePriority", () => {
  const policies = `readdirSync("/proc/self/task").map((id) => {
    const fields = readFileSync("/proc/self/task/" + id + "/stat", "latin1").split(") ")[1].split(" ");
    return (Number(id) === process.pid ? "main " : "") + fields[37] + "/" + fields[38];
  })`;

  it("puts every thread but no child under SCHED_RR if permitted, and otherwise throws EPERM", () => {
    const child = `spawnSync("cut", ["-d", " ", "-f", "41", "/proc/self/stat"], { encoding: "utf8" }).stdout.trim()`;
    const output = run(`
      const refused = attempt(() => native.setRealtimePriority(7, 6));
      console.log(refused, [...new Set(${policies})].sort().reverse().join(), ${child});`);
    expect(output).toBe(setsPriority ? "undefined main 7/2,6/2 0\n" : "EPERM main 0/0,0/0 0\n");
  });

  it("throws EPERM without privileges", () => {
    expect(run("console.log(attempt(() => native.setRealtimePriority(1, 1)))", UNPRIVILEGED)).toBe("EPERM\n");
  });
});

describe("lockProgramMemory", () => {
  const locked = `Number(/VmLck:\\s+(\\d+) kB/.exec(readFileSync("/proc/self/status", "latin1"))[1]) * 1024`;

  it("locks file mappings up to the limit, and leaves the heap usable", () => {
    const output = run(`
      const bytes = attempt(() => native.lockProgramMemory());
      let garbage = [];
      for (let i = 0; i < 3_000_000; i++) { garbage.push({ i }); if (i % 500_000 === 0) garbage = []; }
      console.log(JSON.stringify({ bytes, locked: ${locked} }));`);
    const { bytes, locked: lockedBytes } = JSON.parse(output);
    // With too low a limit some of it is locked nevertheless.
    expect(typeof bytes === "number" ? bytes : bytes === "ENOMEM" || bytes === "EPERM").toBeTruthy();
    if (typeof bytes === "number") expect(lockedBytes).toBeGreaterThan(10_000_000);
  });

  it("reads what it locks into memory", () => {
    const output = run(`
      const bytes = attempt(() => native.lockProgramMemory());
      const mappings = readFileSync("/proc/self/smaps", "latin1").matchAll(/^\\S+ r-xp \\S+ \\S+ [1-9].*?^Size: +(\\d+).*?^Rss: +(\\d+)/gms);
      const absent = [...mappings].map(([, size, resident]) => size - resident);
      console.log(typeof bytes === "number" ? Math.max(...absent) : bytes);`);
    expect(output).toMatch(/^(0|ENOMEM|EPERM)\n$/);
  });

  it("throws when the limit is too low", () => {
    const limited = ["prlimit", "--memlock=65536:65536", ...UNPRIVILEGED];
    expect(run("console.log(attempt(() => native.lockProgramMemory()))", limited)).toBe("ENOMEM\n");
    expect(run("console.log(attempt(() => native.liftMemoryLockLimit()))", limited)).toBe("EPERM\n");
  });
});

describe("lockRecord", () => {
  let folder = "";
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "corosync-native-"));
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  it("fails while another process holds the lock, and succeeds after it closes the file", () => {
    const path = join(folder, "lock");
    writeFileSync(path, "");
    const take = `import("${ENTRY}").then(async ({ loadNative }) => {
      const { openSync } = await import("node:fs");
      console.log((await loadNative()).lockRecord(openSync(${JSON.stringify(path)}, "r+")));
    })`;
    const other = `spawnSync(process.execPath, ["--eval", ${JSON.stringify(take)}], { encoding: "utf8" }).stdout.trim()`;
    const output = run(`
      const descriptor = openSync(${JSON.stringify(path)}, "r+");
      console.log(native.lockRecord(descriptor), native.lockRecord(descriptor), ${other});
      closeSync(descriptor);
      console.log(${other});`);
    expect(output).toBe("true true false\ntrue\n");
  });

  it("throws for a descriptor that is not open for writing", () => {
    expect(run(`console.log(attempt(() => native.lockRecord(openSync("/etc/passwd", "r"))))`)).toBe(
      "EBADF\n",
    );
  });
});

describe("shareMemory", () => {
  /** Maps a file of 16 bytes as `words`, with a helper that reads one word. */
  const shared = `
    const { ftruncateSync, mkdtempSync, readSync, rmSync } = await import("node:fs");
    const folder = mkdtempSync("/tmp/corosync-native-");
    const file = openSync(folder + "/words", "w+");
    ftruncateSync(file, 16);
    const words = native.shareMemory().shareWords(file, 16);
    const word = (at) => { const bytes = Buffer.alloc(4); readSync(file, bytes, 0, 4, at); return bytes.readInt32LE(); };`;

  it("changes words for all processes that share the file", () => {
    const changes = `
      const seen = [];
      for (const amount of [1, 2047, 2048, 1_000_000, -2048, -5000]) { words.add(8, amount); seen.push(word(8)); }
      words.clear(8);
      console.log(...seen, word(8), word(4), word(12), native.shareMemory().pageBytes % 4096);
      rmSync(folder, { recursive: true });`;
    expect(run(shared + changes)).toBe("1 2048 4096 1004096 1002048 997048 0 0 0 0\n");
  });

  it("gives direct access to the memory until it is unmapped", () => {
    const touched = `
      const numbers = new Int32Array(words.memory());
      words.add(8, 5);
      Atomics.add(numbers, 2, 2);
      words.wake(8, 1);
      console.log(numbers.length, numbers[2], word(8), native.shareMemory().directAccess);
      words.unmap();
      for (const call of [() => words.memory(), () => words.wake(8, 1)])
        try { call(); } catch (error) { console.log(error.message); }
      rmSync(folder, { recursive: true });`;
    expect(run(shared + touched)).toBe(
      [
        "4 7 7 true",
        ...[0, 8].map((at) => `offset ${at} is unaligned or outside the 0 mapped bytes`),
        "",
      ].join("\n"),
    );
  });

  it("throws when the file was truncated or unmapped", () => {
    const ends = `
      ftruncateSync(file, 0);
      console.log(attempt(() => words.add(8, 1)), attempt(() => words.clear(8)));
      words.unmap();
      for (const at of [8, 6, 16]) try { words.add(at, 1); } catch (error) { console.log(error.message); }
      rmSync(folder, { recursive: true });`;
    expect(run(shared + ends)).toBe(
      [
        "EFAULT EFAULT",
        ...[8, 6, 16].map((at) => `offset ${at} is unaligned or outside the 0 mapped bytes`),
        "",
      ].join("\n"),
    );
  });
});

describe("socketPeer", () => {
  const ends = (address: string) => `
    const { connect, createServer } = await import("node:net");
    const server = createServer().listen(${address});
    await new Promise((done) => server.once("listening", done));
    const client = connect(server.address().port ?? server.address());
    const socket = await new Promise((done) => server.once("connection", done));
    const peer = attempt(() => native.socketPeer(socket._handle.fd));
    client.destroy(); socket.destroy(); server.close();`;

  it("returns the credentials of a unix socket's peer", () => {
    const own = "[process.pid, process.geteuid(), process.getegid()].join()";
    const output = run(
      `${ends('"\\0corosync-native-" + process.pid')} console.log([peer.pid, peer.uid, peer.gid].join() === ${own});`,
    );
    expect(output).toBe("true\n");
  });

  it("never reports root for other descriptors", () => {
    expect(run(`${ends("0")} console.log(peer.uid);`)).toBe(`${2 ** 32 - 1}\n`);
    expect(run(`console.log(attempt(() => native.socketPeer(openSync("/etc/passwd", "r"))))`)).toBe(
      "ENOTSOCK\n",
    );
  });
});

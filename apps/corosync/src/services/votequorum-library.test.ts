import { mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { votequorumLibraryCheck } from "./votequorum-library.ts";

const CLIENT = { pid: 7, uid: 0, gid: 0 };

function install(root: string, directory: string, version: string): void {
  mkdirSync(join(root, directory), { recursive: true });
  symlinkSync(`libvotequorum.so.${version}`, join(root, directory, "libvotequorum.so.8"));
}

it.each([
  ["/opt/lib/libvotequorum.so.8.1.0", "8.0.0", true],
  ["/usr/lib64/libvotequorum.so.8.10.0", "8.0.0", true],
  ["/usr/lib64/libvotequorum.so.8.0.0 (deleted)", "8.1.0", false],
  ["/usr/lib64/libquorum.so.5.1.0", "8.1.0", false],
])(
  "judges a client that has loaded %s by that file, not by the installed %s",
  async (path, installed, isNew) => {
    using root = mkdtempDisposableSync(join(tmpdir(), "corosync-"));
    install(root.path, "usr/lib64", installed);
    mkdirSync(join(root.path, "proc/7"), { recursive: true });
    const lines = ["/usr/sbin/client", path, "[stack]"].map(
      (name) => `1000-2000 r--p 00000000 fe:00 12 ${name}\n`,
    );
    writeFileSync(join(root.path, "proc/7/maps"), lines.join(""));
    expect(await votequorumLibraryCheck(root.path)(CLIENT)).toBe(isNew);
  },
);

it.each([
  [{ "usr/lib/x86_64-linux-gnu": "8.1.0" }, true],
  [{ "usr/lib64": "8.1.0" }, true],
  [{ "usr/lib64": "8.0.0" }, false],
  [{ "usr/lib64": "8.1.0", "usr/lib": "8.0.0" }, false],
  [{}, false],
])("judges a client whose map it cannot read by the installed libraries %j", async (libraries, isNew) => {
  using root = mkdtempDisposableSync(join(tmpdir(), "corosync-"));
  for (const [directory, version] of Object.entries(libraries)) install(root.path, directory, version);
  expect(await votequorumLibraryCheck(root.path)(CLIENT)).toBe(isNew);
});

it("does not count a library that was installed after the daemon had started", async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), "corosync-"));
  const check = votequorumLibraryCheck(root.path);
  install(root.path, "usr/lib64", "8.1.0");
  expect(await check(CLIENT)).toBe(false);
});

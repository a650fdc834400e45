import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { assertInside, insideFolder } from "./sandbox.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "sandbox-"));
  for (const name of ["etc", "lib", "log"]) mkdirSync(join(folder, name));
});
afterEach(() => rmSync(folder, { recursive: true }));

describe("the sandbox", () => {
  it("is not assumed just because its variable is set", () => {
    vi.stubEnv("COROSYNC_CONFIG_FUZZ_FOLDER", folder);
    expect(insideFolder).toThrow("/etc/corosync is not bind-mounted");
  });

  it("is detected when every daemon folder is bind-mounted", () => {
    for (const name of ["a", "b"]) symlinkSync(join(folder, "etc"), join(folder, name));
    const covered = (name: string) => [[join(folder, name), "etc"]] as const;
    expect(() => assertInside(folder, covered("a"))).not.toThrow();
    expect(() => assertInside(folder, [...covered("a"), [join(folder, "b"), "log"]])).toThrow(
      "not bind-mounted",
    );
    expect(() => assertInside(folder, covered("missing"))).toThrow("not bind-mounted");
  });
});

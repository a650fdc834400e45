import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { withInterpreter } from "./launcher.ts";

const program = (path: string) => readFileSync(new URL(`../../../apps/${path}`, import.meta.url), "utf8");

it.each([
  ["corosync/bin/corosync.js", "#!/opt/node --single-threaded"],
  ["tools/bin/corosync-cfgtool.cjs", "#!/opt/node"],
])("makes %s start a given Node directly", (path, line) => {
  const text = withInterpreter(program(path), "/opt/node");
  expect(text.split("\n")[0]).toBe(line);
  expect(text).not.toContain("exec node");
});

it("refuses a program that it could not change", () => {
  expect(() => withInterpreter("#!/usr/bin/env -S node --flag\n", "/opt/node")).toThrow("env -S node");
});

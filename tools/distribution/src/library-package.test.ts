import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { layOutLibrary } from "./library-package.ts";
import { readManifest } from "./package-closure.ts";

const manifest = (name: string, file: string, dependencies = {}) =>
  JSON.stringify({ name, type: "module", exports: { ".": { default: file } }, dependencies });

/** `outer` starts a worker, which uses `inner`, which uses a third-party package. */
const WORKSPACE = {
  "node_modules/native/package.json": manifest("native", "./index.js"),
  "node_modules/native/index.js": 'export const word = "native";',
  "packages/inner/package.json": manifest("@corosync/inner", "./dist/index.js", { native: "^1.0.0" }),
  "packages/inner/dist/index.js": 'export { word } from "native";',
  "packages/outer/package.json": manifest("@corosync/outer", "./dist/api/index.js", {
    "@corosync/inner": "1.2.3",
  }),
  "packages/outer/dist/api/index.js": 'export { start } from "../store/start.js";',
  "packages/outer/dist/store/start.js": `import { Worker } from "node:worker_threads";
    export const start = () => new Worker(new URL("./worker.js", import.meta.url));`,
  "packages/outer/dist/store/worker.js": 'import { word } from "@corosync/inner"; console.log(word);',
};

it("gives a worker a file of its own, and declares the third-party packages that this imports", {
  tags: "slow",
}, async () => {
  const root = mkdtempSync(join(tmpdir(), "library-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [file, text] of Object.entries(WORKSPACE)) {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), text);
    if (file.includes("/dist/"))
      writeFileSync(join(root, `${file}.map`), '{"version":3,"sources":[],"mappings":""}');
  }
  symlinkSync(join(root, "packages"), join(root, "node_modules/@corosync"));
  const target = join(root, "published");
  await layOutLibrary(root, join(root, "packages/outer"), target);
  rmSync(join(root, "packages"), { recursive: true });

  const files = readdirSync(join(target, "dist"), { recursive: true, encoding: "utf8" });
  expect(files.filter((file) => file.endsWith(".js")).sort()).toEqual(["api/index.js", "store/worker.js"]);
  expect(readManifest(target).dependencies).toEqual({ "@corosync/inner": "1.2.3", native: "^1.0.0" });
  const program = 'import("./dist/api/index.js").then(({ start }) => start())';
  expect(execFileSync(process.execPath, ["-e", program], { cwd: target, encoding: "utf8" })).toBe("native\n");
});

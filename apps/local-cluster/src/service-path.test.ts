import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { servicePathFault } from "./service-path.ts";

function folderWith(files: Record<string, string>): string {
  const folder = mkdtempSync(join(tmpdir(), "service-path-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

const MANIFEST = '{ "name": "pool", "exports": { "default": "./pool.mjs" } }';

it.each<[string, Record<string, string>, RegExp]>([
  ["no package.json", { "pool.mjs": "" }, /is not a service's project.*npm run create-service/s],
  ["no main module", { "package.json": "{}" }, /has no main module.*npm run create-service/s],
  ["a module that is not built", { "package.json": MANIFEST }, /pool\.mjs.*npm run build --prefix/s],
])("explains a folder with %s", (_, files, text) => {
  expect(servicePathFault(folderWith(files))).toMatch(text);
});

it("accepts a built project, and a module", () => {
  const folder = folderWith({ "package.json": MANIFEST, "pool.mjs": "" });
  expect([folder, join(folder, "pool.mjs")].map(servicePathFault)).toEqual([null, null]);
});

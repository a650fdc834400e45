import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { NODE_VERSION, nodeRuntime } from "./node-runtime.ts";

it("refuses an executable with another hash than the pinned one", () => {
  const root = mkdtempSync(join(tmpdir(), "node-runtime-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const folder = join(root, `node_modules/.cache/node-linux-${process.arch}@${NODE_VERSION}/bin`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "node"), "another program");
  expect(() => nodeRuntime(root)).toThrow(/bin\/node has the SHA-256 \w{64} instead of \w{64}/);
});

it("is also the Node of the daemon's container image", () => {
  const file = new URL("../../../examples/daemon-container/Dockerfile", import.meta.url);
  const images = readFileSync(file, "utf8").match(/(?<=^FROM )\S+/gm);
  expect(new Set(images)).toEqual(new Set([`node:${NODE_VERSION}-slim`]));
});

import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { decodeJson, RING_MESSAGE } from "../src/rollout/messages.ts";

const RECORDED = readFileSync(new URL("./format-1.jsonl", import.meta.url), "utf8")
  .trimEnd()
  .split("\n");

it.each(RECORDED)("reads the recorded rollout message %# of format 1", (line) => {
  expect(decodeJson(0, Buffer.from(line), RING_MESSAGE)).toEqual(JSON.parse(line));
});

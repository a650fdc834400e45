import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Distribution, makeDistribution } from "../src/index.ts";

export const root = fileURLToPath(new URL("../../..", import.meta.url));
/** 2026-01-02, an arbitrary fixed date. */
const EPOCH = 1_767_312_000;

/**
 * Packs the built programs into a temporary folder, which the caller removes.
 * @param options by default there is no .rpm, and the .deb is not compressed
 */
export async function buildDistribution(
  debian: boolean,
  { rpm = false, compress = false } = {},
): Promise<Distribution & { folder: string }> {
  const folder = mkdtempSync(join(tmpdir(), "distribution-test-"));
  return { ...(await makeDistribution({ root, out: folder, epoch: EPOCH, debian, rpm, compress })), folder };
}

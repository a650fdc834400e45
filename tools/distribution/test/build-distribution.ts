import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Distribution, makeDistribution } from "../src/index.ts";

export const root = fileURLToPath(new URL("../../..", import.meta.url));
/** 2026-01-02, an arbitrary fixed date. */
const EPOCH = 1_767_312_000;

/**
 * Packs the built programs into a temporary folder, which the caller removes. There is a tarball only if there is
 * neither a .deb nor an .rpm.
 * @param options by default there is no .rpm, and the .deb is not compressed
 */
export async function buildDistribution(
  debian: boolean,
  { rpm = false, compress = false } = {},
): Promise<Distribution & { folder: string }> {
  const folder = mkdtempSync(join(tmpdir(), "distribution-test-"));
  const options = { root, out: folder, epoch: EPOCH, npm: !debian && !rpm, debian, rpm, compress };
  return { ...(await makeDistribution(options)), folder };
}

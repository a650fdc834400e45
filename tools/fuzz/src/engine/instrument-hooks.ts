import { fileURLToPath } from "node:url";
import { instrument } from "./instrument.ts";

/** The fields of a load hook's result that are used here. */
interface Loaded {
  readonly format: string;
  readonly source: unknown;
}

const INSTRUMENTED = /\/packages\/(?!simulator\/)[^/]+\/dist\/.+\.js$/;

/** A Node module hook that adds branch counters to our packages and leaves other modules unchanged. */
export async function load(
  url: string,
  context: object,
  nextLoad: (url: string, context: object) => Promise<Loaded>,
): Promise<Loaded> {
  const loaded = await nextLoad(url, context);
  if (loaded.format !== "module" || !INSTRUMENTED.test(url)) return loaded;
  const source = Buffer.from(loaded.source as Uint8Array).toString("utf8");
  const file = fileURLToPath(url).replace(/^.*\/packages\//, "packages/");
  return { ...loaded, source: instrument(source, file) };
}

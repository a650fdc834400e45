/** The schemas of what is read from another instance or from the state directory. */
import * as v from "valibot";
import { PEERS_MAX, parsePeer } from "./peer-list.ts";
import type { Names, PeerStatus, Voters } from "./voters.ts";

/** Returns the value of a JSON text, or null if it does not have that schema. */
export function readJson<Value>(schema: v.GenericSchema<unknown, Value>, bytes: Uint8Array): Value | null {
  const json = v.pipe(v.string(), v.parseJson(), schema);
  const { success, output } = v.safeParse(json, new TextDecoder().decode(bytes), { abortEarly: true });
  return success ? output : null;
}

export const NAME = v.custom<string>((value) => {
  try {
    return parsePeer(value, "peers").name === value;
  } catch {
    return false;
  }
});

export const NAMES: v.GenericSchema<unknown, Names> = v.pipe(
  v.array(NAME),
  v.nonEmpty(),
  v.maxLength(PEERS_MAX),
  v.checkItems((name, at, names) => at === 0 || names[at - 1]! < name),
);

const COUNT = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

export const VOTERS: v.GenericSchema<unknown, Voters> = v.object({
  founders: NAMES,
  version: COUNT,
  current: NAMES,
  previous: v.nullable(NAMES),
  ring: COUNT,
});

export const PEER_STATUS: v.GenericSchema<unknown, PeerStatus> = v.object({
  name: NAME,
  wanted: NAMES,
  request: v.nullable(NAMES),
  voters: v.nullable(VOTERS),
  founding: v.picklist(["never", "all", "majority"]),
});

/** What the instances tell each other, and what follows from it for the quorum. */
import * as v from "valibot";
import { PEERS_MAX, parsePeer } from "./peer-list.ts";

/** Names of peers, sorted. */
export type Names = readonly string[];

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

/** What each member reports at the start of a ring. */
export const PEER_STATUS = v.object({
  ring: COUNT,
  name: NAME,
  /** Its option `peers`. */
  option: NAMES,
  /** The last term of its store, with the ids of the voting nodes. `previous` is empty unless they are changing. */
  term: v.nullable(
    v.object({ epoch: COUNT, number: COUNT, current: v.array(COUNT), previous: v.array(COUNT) }),
  ),
});
export type PeerStatus = v.InferOutput<typeof PEER_STATUS>;

/**
 * Whether a ring has a majority of the voters of its members' latest term, and of both lists while they change. A change
 * is committed on a majority of the old list, so a ring with such a majority knows of it.
 * @param statuses of all members, by node id
 */
export function isQuorate(statuses: ReadonlyMap<number, PeerStatus>): boolean {
  const terms = [...statuses.values()].flatMap(({ term }) => term ?? []);
  const isMajority = (nodes: readonly number[]) =>
    2 * nodes.filter((nodeId) => statuses.has(nodeId)).length > nodes.length;
  const latest = terms.filter(
    ({ epoch, number }) => !terms.some((other) => other.epoch === epoch && other.number > number),
  );
  return (
    terms.length > 0 &&
    latest.every(
      ({ current, previous }) => isMajority(current) && (previous.length === 0 || isMajority(previous)),
    )
  );
}

/** What the instances tell each other and their clients. All of it is JSON. */
import { VOTERS, type Voters } from "@corosync/replica/internal/link";
import * as v from "valibot";
import { isNumeric, PEERS_MAX, parsePeer } from "./peer-list.ts";

/** The id of the peer service's only request, `PEERS_REQUEST`. */
export const PEERS_REQUEST_ID = 0;
/** The id of its only message on the ring, `PEER_STATUS`. */
export const PEER_STATUS_ID = 0;

/** Names of peers, sorted. */
export type Names = readonly string[];

/** Returns the value of a JSON text, or null if it does not have that schema. */
export function readJson<Value>(schema: v.GenericSchema<unknown, Value>, bytes: Uint8Array): Value | null {
  const json = v.pipe(v.string(), v.parseJson(), schema);
  const { success, output } = v.safeParse(json, new TextDecoder().decode(bytes), { abortEarly: true });
  return success ? output : null;
}

/** Returns a value as JSON, after room for a header. */
export function writeJson(value: unknown, headerBytes = 0): Uint8Array {
  return Buffer.concat([new Uint8Array(headerBytes), Buffer.from(JSON.stringify(value))]);
}

const NAME = v.custom<string>((value) => {
  try {
    return parsePeer(value, "peers").name === value;
  } catch {
    return false;
  }
});

function isAfterPrevious(name: string, index: number, names: string[]): boolean {
  const previous = names[index - 1];
  return previous === undefined || previous < name;
}

export const NAMES: v.GenericSchema<unknown, Names> = v.pipe(
  v.array(NAME),
  v.nonEmpty(),
  v.maxLength(PEERS_MAX),
  v.checkItems(isAfterPrevious),
);

export const ADDRESS = v.custom<string>((text) => typeof text === "string" && isNumeric(text));
export const COUNT = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

/** An element of `peers` in an announcement, as it is sent. */
export type AnnouncedPeer = [name: string, address: string | null];

/** What an instance sends to the others outside any ring, so that they find each other. */
export const ANNOUNCEMENT = v.object({
  from: NAME,
  address: ADDRESS,
  isInCluster: v.boolean(),
  /** Pairs of name and address. The address is null unless the sender is in contact with that instance. */
  peers: v.array(v.tuple([NAME, v.nullable(ADDRESS)])),
});

/** What each member reports at the start of a ring: its option `peers`, and the last term of its store. */
export const PEER_STATUS = v.object({
  ring: COUNT,
  name: NAME,
  option: NAMES,
  term: v.nullable(
    v.object({ epoch: COUNT, term: COUNT, voters: VOTERS as v.GenericSchema<unknown, Voters> }),
  ),
});
export type PeerStatus = v.InferOutput<typeof PEER_STATUS>;

/** A client's request. It may ask for other voters, to go on without a majority, or to found a cluster. */
export const PEERS_REQUEST = v.object({
  names: v.optional(NAMES),
  isForced: v.optional(v.boolean()),
  founds: v.optional(v.boolean()),
  /**
   * Marks a cluster's first list of voters, which does not count as a write. A cluster that was founded by mistake thus
   * stays empty, and gives way to one with data.
   */
  isFirstList: v.optional(v.boolean()),
});
export type PeersRequest = v.InferOutput<typeof PEERS_REQUEST>;

/** The answer to each request. */
export interface PeersState {
  readonly self: string;
  readonly voters: Names;
  /**
   * The voters of the highest term that a member of the ring has in this instance's epoch, including any change that
   * this instance has missed. During a change, the list has both the old and the new voters.
   */
  readonly latestVoters: Names;
  /** The members of the ring; none while it is changing. */
  readonly members: Names;
  /** The last list that was asked for. */
  readonly requested: Names | null;
  /** Whether the store has a majority. */
  readonly isOpen: boolean;
  /** Why the store is read-only on this instance; null if it is writable. */
  readonly readOnlyReason: string | null;
  /** Whether `voters` is committed, and each of them that is in the ring has caught up. */
  readonly isSettled: boolean;
}

/** The absent instances that must run before a request for these voters is accepted. */
export function awaitedPeers(names: Names, { voters, members }: PeersState): Names {
  const absent = names.filter((name) => !members.includes(name));
  // A list without a running majority would take effect at some unforeseeable later time.
  const lacksMajority = absent.length >= names.length / 2;
  if (lacksMajority) return absent;
  // A new voter that does not run, perhaps because its name is misspelt, would count as a failed one.
  return absent.filter((name) => !voters.includes(name));
}

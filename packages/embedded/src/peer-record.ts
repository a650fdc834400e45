import type { CommandHead, MemberState } from "@corosync/replica/internal/link";
import * as v from "valibot";
import { NAMES, type Names, readJson } from "./peer-status.ts";

/** The map of the store that no program can open, and that can change while the store is full. */
const NODE_MAP = "";
const PEERS_KEY = "peers";
/** The list of the last `setPeers`, and its caller's option `peers`. */
const PEERS = v.object({ names: NAMES, replaces: NAMES });
/** The option `peers` of an instance, and the revision of the list that this option has overridden. */
const OPTION = v.object({ names: NAMES, overrides: v.number() });

/**
 * The lists that the store holds. An instance wants the list of the last `setPeers`, unless its own option has changed
 * since. The store's voters follow when a majority of them wants the same list.
 */
export class PeerRecord {
  constructor(readonly store: { readonly state: Pick<MemberState, "records"> }) {}

  /** The list of the last `setPeers`. */
  get requested(): Names | null {
    return this.#read(PEERS_KEY, PEERS)?.names ?? null;
  }

  /** Every name that any list in the store has. */
  get names(): Names {
    return this.store.state.records.flatMap(
      ([key]) => this.#read(key, v.object({ names: NAMES }))?.names ?? [],
    );
  }

  wantedBy(name: string, option: Names): Names {
    const peers = this.#read(PEERS_KEY, PEERS);
    const { overrides } = this.#recordOf(name, option);
    return peers === null || peers.revision === overrides ? option : peers.names;
  }

  /** Returns the command that records an instance's option, or null if the store has it already. */
  recording(name: string, option: Names): string[] | null {
    const { isStored, overrides } = this.#recordOf(name, option);
    return isStored ? null : command(`option ${name}`, { names: option, overrides });
  }

  /** Returns the command of a `setPeers`. */
  requesting(names: Names, option: Names): string[] {
    return command(PEERS_KEY, { names, replaces: option });
  }

  #recordOf(name: string, option: Names): { readonly isStored: boolean; readonly overrides: number } {
    const record = this.#read(`option ${name}`, OPTION);
    const peers = this.#read(PEERS_KEY, PEERS);
    if (peers !== null && record?.overrides !== peers.revision && this.#isListedAgain(name, peers))
      return { isStored: false, overrides: peers.revision };
    if (record !== null && `${record.names}` === `${option}`)
      return { isStored: true, overrides: record.overrides };
    // An instance of the first list may be slower than a call that replaces it. Its option has not changed.
    const isReplaced = record === null && `${peers?.replaces}` === `${option}`;
    return { isStored: false, overrides: isReplaced ? 0 : (peers?.revision ?? 0) };
  }

  /**
   * Whether `setPeers` has removed an instance, and most of those that stayed have since got an option that names it. If
   * the instances that return still wanted the shorter list, the voters could alternate between the two for ever.
   */
  #isListedAgain(name: string, { names, revision }: { names: Names; revision: number }): boolean {
    const listing = names
      .map((other) => this.#read(`option ${other}`, OPTION))
      .filter((record) => record?.overrides === revision && record.names.includes(name));
    return !names.includes(name) && 2 * listing.length > names.length;
  }

  #read<Value>(key: string, schema: v.GenericSchema<unknown, Value>): (Value & { revision: number }) | null {
    const record = this.store.state.records.find(([each]) => each === key);
    const value = record === undefined ? null : readJson(schema, Buffer.from(record[1]));
    return value && { ...value, revision: record![2] };
  }
}

function command(key: string, value: unknown): string[] {
  const head: CommandHead = [NODE_MAP, ["set", [key, null]]];
  return [JSON.stringify(head), JSON.stringify(value)];
}

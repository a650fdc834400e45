/** The records that instances keep in their store: the requested voters, and their addresses. */
import type { CommandHead, MemberState } from "@corosync/replica/internal/link";
import * as v from "valibot";
import { ADDRESS, COUNT, NAMES, type Names, readJson } from "./peer-messages.ts";

export const VOTERS_KEY = "voters";
export const ADDRESS_PREFIX = "address ";
/** The name of the records' map. No program can open it, and it can be written even when the store is full. */
const NODE_MAP = "";
const NO_TTL = null;
export const VOTERS_RECORD = v.object({ epoch: COUNT, names: NAMES });

/** The last list that was asked for. A recovery begins another epoch, and so cancels it. */
export function requestedVoters({ records, lastTerm }: MemberState): Names | null {
  const record = records.find(({ key }) => key === VOTERS_KEY);
  if (record === undefined) return null;
  const request = readJson(VOTERS_RECORD, Buffer.from(record.value));
  return request !== null && request.epoch === lastTerm?.epoch ? request.names : null;
}

/** The last address of each instance that has been a voter, by name. */
export function recordedAddresses({ records }: MemberState): Map<string, string | null> {
  const addresses = new Map<string, string | null>();
  for (const { key, value } of records) {
    if (!key.startsWith(ADDRESS_PREFIX)) continue;
    const name = key.slice(ADDRESS_PREFIX.length);
    addresses.set(name, readJson(ADDRESS, Buffer.from(value)));
  }
  return addresses;
}

/** Returns the fields of the store's command that writes a record. */
export function recordCommand(key: string, value: unknown): string[] {
  const head: CommandHead = [NODE_MAP, ["set", [key, NO_TTL]]];
  return [JSON.stringify(head), JSON.stringify(value)];
}

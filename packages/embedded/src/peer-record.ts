/** What the instances keep in their store, in a map that no program can open and that can change while it is full. */
import type { CommandHead, MemberState } from "@corosync/replica/internal/link";
import * as v from "valibot";
import { ADDRESS, COUNT, NAMES, type Names, readJson } from "./peer-messages.ts";

export const VOTERS_KEY = "voters";
export const ADDRESS_PREFIX = "address ";
const REQUEST = v.object({ epoch: COUNT, names: NAMES });

/** The last list that was asked for. A recovery begins another epoch, and so cancels it. */
export function requestedVoters({ records, lastTerm }: MemberState): Names | null {
  const request = readJson(REQUEST, Buffer.from(records.find(({ key }) => key === VOTERS_KEY)?.value ?? ""));
  return request !== null && request.epoch === lastTerm?.epoch ? request.names : null;
}

/** The last address of each instance that has been a voter, by name. */
export function recordedAddresses({ records }: MemberState): Map<string, string | null> {
  const entries = records.filter(({ key }) => key.startsWith(ADDRESS_PREFIX));
  return new Map(
    entries.map(({ key, value }) => [
      key.slice(ADDRESS_PREFIX.length),
      readJson(ADDRESS, Buffer.from(value)),
    ]),
  );
}

export function recordCommand(key: string, value: unknown): string[] {
  return [JSON.stringify(["", ["set", [key, null]]] satisfies CommandHead), JSON.stringify(value)];
}

import type { IcmapChange, IcmapValue } from "@corosync/icmap";
import { bigOf, numberOf, textOf } from "@corosync/icmap/internal";

const VERBS = { add: "create", modify: "modify", delete: "delete" } as const;

/** A value as `corosync-cmapctl` prints it. */
function printed(value: IcmapValue): string {
  if (value.type === "str") return `(str) = ${textOf(value)}`;
  if (value.type === "u64" || value.type === "i64") return `(${value.type}) = ${bigOf(value)}`;
  return `(${value.type}) = ${numberOf(value)}`;
}

/** A change as `corosync-cmapctl` prints it when tracking. */
export function printedChange({ event, key, new: now, old }: IcmapChange): string {
  const value = now ?? old;
  if (value === null) throw new Error(`a change of ${key} has no value`);
  return `${VERBS[event]}> ${key} ${printed(value)}`;
}

const TYPE_NUMBERS: Record<string, number> = { u8: 2, i32: 5, u32: 6, u64: 8, str: 11 };
const EVENT_NUMBERS = { delete: 1, modify: 2, add: 4 } as const;

const hex = (value: IcmapValue | null) => (value === null ? "" : Buffer.from(value.bytes).toString("hex"));
const type = (value: IcmapValue | null) =>
  value === null ? "(type=0 len=0)" : `(type=${TYPE_NUMBERS[value.type]} len=${value.bytes.length})`;

/** A change with the numbers of C's library. */
export function rawChange({ event, key, new: now, old }: IcmapChange): string {
  return `CMAP ev=${EVENT_NUMBERS[event]} key=${key} new${type(now)} old${type(old)} new=${hex(now)} old=${hex(old)}`;
}

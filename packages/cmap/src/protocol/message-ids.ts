import type { IcmapType, IcmapValue } from "@corosync/icmap";

/** Service id of cmap, and the ids of its messages (spec quorum 4.7 and 4.8). */
export const CMAP_SERVICE_ID = 0;

/** Functions on the ring. */
export const RING_FN = { mcast: 0 } as const;

/** Requests of clients. */
export const REQUEST_ID = {
  set: 0,
  delete: 1,
  get: 2,
  adjust: 3,
  iterInit: 4,
  iterNext: 5,
  iterFinalize: 6,
  trackAdd: 7,
  trackDelete: 8,
  setCurrentMap: 9,
  /** C Corosync lacks this request. */
  serviceStatus: 10,
} as const;

/** The ids of responses. All but the last two equal the id of their request. */
export const RESPONSE_ID = { ...REQUEST_ID, setCurrentMap: 10, serviceStatus: 11 } as const;

/** Events that clients get without asking. */
export const EVENT_ID = { notify: 9 } as const;

/** Bits of a tracker's type; the first three are also the event of a notification. */
export const TRACK = { delete: 1, modify: 2, add: 4, prefix: 8 } as const;

/** All bits that a tracker's type may have. */
export const TRACK_BITS = 15;

/** The maps that a connection can select. */
export const MAP_NUMBER = { icmap: 0, stats: 1 } as const;

/** Why a node multicasts its version: a synchronization runs, or the value has changed. */
export const VERSION_REASON = { synchronization: 0, change: 1 } as const;

/** The value types in the order of their numbers, starting at 1 (spec quorum 4.1). */
const TYPES: readonly IcmapType[] = [
  "i8",
  "u8",
  "i16",
  "u16",
  "i32",
  "u32",
  "i64",
  "u64",
  "flt",
  "dbl",
  "str",
  "bin",
];

const NUMBERS: Readonly<Record<IcmapType, number>> = Object.fromEntries(
  TYPES.map((type, index) => [type, index + 1]),
) as Record<IcmapType, number>;

/** Returns the type with this number, or undefined for 0 and unknown numbers. */
export function valueType(number: number): IcmapType | undefined {
  return TYPES[number - 1];
}

/** The number that stands for a type; 0 for no value. */
export function typeNumber(type: IcmapType | null): number {
  return type === null ? 0 : NUMBERS[type];
}

/** Copies a value out of a message. Returns null if the type number is 0 or unknown. */
export function receivedValue(number: number, bytes: Uint8Array): IcmapValue | null {
  const type = valueType(number);
  return type === undefined ? null : { type, bytes: new Uint8Array(bytes) };
}

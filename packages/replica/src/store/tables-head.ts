/** All that a store has beside its entries. */
export interface TablesHead {
  readonly totals: Totals;
  readonly maps: readonly MapRow[];
}

export interface MapRow {
  readonly id: number;
  readonly name: string;
  /** Whether its entries are evicted to make room. */
  isCache: boolean;
  count: number;
  bytes: number;
}

/** What the store has only once. */
export interface Totals {
  lastId: number;
  /** Grows with every value that is set. */
  revision: number;
  /** Null until a command changes the limit with which the store was created. */
  limitBytes: number | null;
  /** The sum of the checksums of all entries, which reveals a missing or an old one. */
  checksum: number;
}

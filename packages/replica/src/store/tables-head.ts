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
  /** The size of the pages by which entries are counted. The first map sets it. */
  pageBytes?: number;
  /** The sum of the checksums of all entries, which reveals a missing or an old one. */
  checksum: number;
}

/** A store that was created in format 1 has counted its entries by other pages, whatever format its log has reached. */
export function formatOfTotals(totals: Totals | undefined): number {
  return totals !== undefined && totals.lastId > 0 && totals.pageBytes === undefined ? 1 : 2;
}

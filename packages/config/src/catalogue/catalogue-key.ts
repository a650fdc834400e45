import type { IcmapNumberType } from "@corosync/icmap/internal";

/** The integer types of up to 32 bits. */
export type IntegerType = Exclude<IcmapNumberType, "flt" | "dbl">;

/** The lowest and the highest value of each integer type. */
export const INTEGER_RANGES: Readonly<Record<IntegerType, { readonly min: number; readonly max: number }>> = {
  i8: { min: -0x80, max: 0x7f },
  u8: { min: 0, max: 0xff },
  i16: { min: -0x8000, max: 0x7fff },
  u16: { min: 0, max: 0xffff },
  i32: { min: -0x8000_0000, max: 0x7fff_ffff },
  u32: { min: 0, max: 0xffff_ffff },
};

/** The types that a key can have; `str` is any text. */
export type KeyType = IntegerType | "u64" | "str";

/**
 * The effect of a key in this version. A `used` key takes effect. An `own` key is our extension, which C only stores. A
 * `later` key is accepted for a feature that is not implemented yet. A `stored` key is only stored, even by corosync
 * 3.1.7. A `legacy` key belongs to 2.x and no longer has a meaning.
 */
export type KeyUse = "used" | "own" | "later" | "stored" | "legacy";

/** A key that `corosync.conf` can have. */
export interface CatalogueKey {
  /** Section and name as the file has them, such as `totem.interface.mcastport`. */
  readonly path: string;
  readonly type: KeyType;
  /** The default, or a description of how it is derived. Null if there is none. */
  readonly fallback: string | null;
  readonly meaning: string;
  /** The allowed values, if the key accepts only a fixed set of values. */
  readonly choices?: readonly string[];
  /** The maximum value, if it is lower than the maximum of the type. */
  readonly maximum?: number;
  /** The release of C Corosync that introduced the key, if it is later than 3.1.7. */
  readonly since?: string;
  /**
   * Why corosync-doctor does not compare the key between nodes: its value is a `secret`, it may differ `perNode`, or a
   * difference is found `indirectly`, by another check or in the values that follow from it.
   */
  readonly notCompared?: "secret" | "perNode" | "indirectly";
  readonly use: KeyUse;
}

/** A key within its section. Without `fallback` it has no default, and without `use` it has that of the section. */
interface SectionKey
  extends Pick<CatalogueKey, "type" | "meaning" | "choices" | "maximum" | "since" | "notCompared"> {
  readonly name: string;
  readonly fallback?: string | number;
  readonly use?: KeyUse;
}

/** The keys of one section. */
export function section(path: string, keys: readonly SectionKey[], use: KeyUse = "used"): CatalogueKey[] {
  return keys.map(({ name, fallback, ...key }) => ({
    path: `${path}.${name}`,
    fallback: fallback?.toString() ?? null,
    use,
    ...key,
  }));
}

export const YES_NO: readonly string[] = ["yes", "no"];
export const ON_OFF: readonly string[] = ["on", "off"];

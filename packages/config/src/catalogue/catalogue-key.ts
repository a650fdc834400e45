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

/** The types that the value of a configuration key can have. `str` is any text. */
export type KeyType = IntegerType | "u64" | "str";

/**
 * The effect that a configuration key has in this version:
 *
 * - `used`: the key takes effect.
 * - `own`: the key is an extension of this implementation. C Corosync only stores it.
 * - `later`: the key is accepted, but its feature is not implemented yet.
 * - `stored`: the key is only stored, even by C Corosync 3.1.7.
 * - `legacy`: the key belongs to Corosync 2.x and no longer has a meaning.
 */
export type KeyUse = "used" | "own" | "later" | "stored" | "legacy";

/** A key that `corosync.conf` can have. */
export interface CatalogueKey {
  /** The section and name of the key as they are written in the file, such as `totem.interface.mcastport`. */
  readonly path: string;
  readonly type: KeyType;
  /** The key's default value, or a description of how the default is derived. Null if the key has no default. */
  readonly fallback: string | null;
  readonly meaning: string;
  /** The allowed values, if the key accepts only a fixed set of values. */
  readonly choices?: readonly string[];
  /** The maximum value, if it is lower than the maximum of the type. */
  readonly maximum?: number;
  /** The release of C Corosync that introduced the key, if it is later than 3.1.7. */
  readonly since?: string;
  /**
   * The reason why corosync-doctor does not compare this key between nodes. Undefined if the key has no such exemption.
   *
   * - `secret`: the value is a secret.
   * - `perNode`: the value may differ between nodes.
   * - `indirectly`: a difference is found by another check, or in the values that are derived from this key.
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

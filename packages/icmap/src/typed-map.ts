import {
  bigOf,
  bigValue,
  type IcmapNumberType,
  type IcmapValue,
  numberOf,
  numberValue,
  plainValue,
  stringValue,
  textOf,
} from "./icmap-value.ts";

/**
 * Typed getters and setters over `get` and `set`. A node's map and a parsed configuration both extend this class, so a
 * value reads the same in either. As in libcmap, a getter finds only values of its own type.
 */
export abstract class TypedMap {
  /** Returns the value of a key. The bytes belong to the map and must not be modified. */
  abstract get(key: string): IcmapValue | undefined;

  /** Stores a value. */
  abstract set(key: string, value: IcmapValue): void;

  /**
   * Returns a number, or undefined if the key is absent or has another type.
   * @param type by default any numeric type, including a 64-bit one if a number can hold the value exactly
   */
  number(key: string, type?: IcmapNumberType): number | undefined {
    const found = this.get(key);
    if (type !== undefined) return found?.type === type ? numberOf(found) : undefined;
    const value = found && plainValue(found);
    if (typeof value === "bigint" && Number.isSafeInteger(Number(value))) return Number(value);
    return typeof value === "number" ? value : undefined;
  }

  /** Returns an unsigned 64-bit integer, or undefined if the key is absent or has another type. */
  u64(key: string): bigint | undefined {
    const found = this.get(key);
    return found?.type === "u64" ? bigOf(found) : undefined;
  }

  /** Returns a string, decoded as UTF-8, or undefined if the key is absent or has another type. */
  string(key: string): string | undefined {
    const found = this.get(key);
    return found?.type === "str" ? textOf(found) : undefined;
  }

  /** Stores a number, which wraps to its type. */
  setNumber(key: string, type: IcmapNumberType, number: number): void {
    this.set(key, numberValue(type, number));
  }

  /** Stores an unsigned 64-bit integer. */
  setU64(key: string, number: bigint): void {
    this.set(key, bigValue("u64", number));
  }

  /** Stores a string as UTF-8. @throws IcmapError CS_ERR_INVALID_PARAM if it contains a NUL */
  setString(key: string, text: string): void {
    this.set(key, stringValue(text));
  }
}

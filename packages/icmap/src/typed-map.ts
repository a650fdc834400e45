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
 * A base class that implements typed getters and setters on top of `get` and `set`. A node's configuration map and a
 * parsed corosync.conf both extend this class, so a value is read in the same way from either. As in C Corosync's
 * libcmap, a getter finds only values of its own type.
 */
export abstract class TypedMap {
  /**
   * Returns the value of a key, or undefined if the key is absent. The bytes belong to the map and must not be
   * modified.
   */
  abstract get(key: string): IcmapValue | undefined;

  /** Stores a value. */
  abstract set(key: string, value: IcmapValue): void;

  /**
   * Returns the number under a key, or undefined if the key is absent or has another type.
   * @param type the type that the value must have. By default, any numeric type is accepted, including a 64-bit type if
   *   the value is a safe integer.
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

  /** Stores a number with the given type. An integer outside the range of the type wraps around. */
  setNumber(key: string, type: IcmapNumberType, number: number): void {
    this.set(key, numberValue(type, number));
  }

  /** Stores an unsigned 64-bit integer. */
  setU64(key: string, number: bigint): void {
    this.set(key, bigValue("u64", number));
  }

  /** Stores a string as UTF-8. @throws IcmapError CS_ERR_INVALID_PARAM if it contains a NUL or a lone surrogate */
  setString(key: string, text: string): void {
    this.set(key, stringValue(text));
  }
}

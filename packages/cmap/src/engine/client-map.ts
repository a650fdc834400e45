import type { CsErrorName } from "@corosync/engine";
import type { IcmapChange, IcmapType, IcmapValue } from "@corosync/icmap";

/** The type and length of a key's value, as they are reported to a client that lists keys. */
export interface KeyShape {
  readonly type: IcmapType;
  /** Length of the value, in bytes. */
  readonly length: number;
}

/** The operations that clients can perform on a map. A method that returns an error code returns null on success. */
export interface ClientMap {
  get(key: string): IcmapValue | undefined;
  /** Returns the type and length of a key's value, or undefined if the key does not exist. */
  shape(key: string): KeyShape | undefined;
  /**
   * Sets the value of a key. The bytes of `value` are valid only during the call, so an implementation must copy them.
   */
  set(key: string, value: IcmapValue): CsErrorName | null;
  delete(key: string): CsErrorName | null;
  adjust(key: string, step: number): CsErrorName | null;
  nextKey(prefix: string, after: string | null): string | undefined;
  /**
   * Adds a tracker, which calls `listener` when the key changes.
   *
   * @param type the changes to report, as a combination of the `TRACK` bits
   * @returns a function that removes the tracker, or an error code
   */
  track(
    key: string | null,
    type: number,
    listener: (change: IcmapChange) => void,
  ): (() => void) | CsErrorName;
}

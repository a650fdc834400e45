import type { IcmapChange, IcmapType, IcmapValue } from "@corosync/icmap";
import type { CsErrorName } from "@corosync/service";

/** Type and length of a key's value, as an iteration shows them. */
export interface KeyShape {
  readonly type: IcmapType;
  /** Length of the value, in bytes. */
  readonly length: number;
}

/** A map as clients use it. Methods that return an error return null on success. */
export interface ClientMap {
  get(key: string): IcmapValue | undefined;
  /** Type and length for an iteration. */
  shape(key: string): KeyShape | undefined;
  /** The bytes of the value are valid only during the call. */
  set(key: string, value: IcmapValue): CsErrorName | null;
  delete(key: string): CsErrorName | null;
  adjust(key: string, step: number): CsErrorName | null;
  nextKey(prefix: string, after: string | null): string | undefined;
  /** @param type bits of `TRACK`; @returns a function that removes the tracker, or an error */
  track(
    key: string | null,
    type: number,
    listener: (change: IcmapChange) => void,
  ): (() => void) | CsErrorName;
}

import type { IcmapValue } from "@corosync/icmap";
import { numberValue } from "@corosync/icmap/internal";
import { MAX_LINKS } from "@corosync/support/defaults";
import { catalogueKey } from "../catalogue/key-catalogue.ts";
import { type FilePosition, LineError } from "../config-error.ts";
import type { ConfigMap } from "../config-map.ts";
import { rawString } from "./byte-text.ts";
import { parseInteger } from "./values.ts";

const SECTION = "totem.interface.";
/** The string keys of an interface section that are stored under the number of their link. */
const INTERFACE_TEXTS: ReadonlySet<string> = new Set([
  "bindnetaddr",
  "mcastaddr",
  "broadcast",
  "knet_transport",
]);

/**
 * One `totem { interface { } }`: its keys move to `totem.interface.LINK.KEY`, and the link number may
 * come last (spec config 2.2).
 */
export class InterfaceSection {
  #linkNumber: number | null = null;
  #ringNumber = 0;
  readonly #values: { name: string; value: IcmapValue; position: FilePosition }[] = [];
  readonly #members: { address: string; position: FilePosition }[] = [];
  readonly #usesRingNumbers: boolean;

  /** @param usesRingNumbers whether `ringnumber` tells the sections apart, as in 2.x */
  constructor(usesRingNumbers: boolean) {
    this.#usesRingNumbers = usesRingNumbers;
  }

  /**
   * Takes a key that belongs to the link.
   * @returns false for another key, which is stored without a link number
   * @throws LineError for a number out of range
   */
  take(path: string, text: string, position: FilePosition): boolean {
    const name = path.slice(SECTION.length);
    const { type = "str", maximum } = catalogueKey(path) ?? {};
    if (type !== "str" && type !== "u64") {
      const value = parseInteger(path, text, type, maximum);
      if (name === "linknumber") this.#linkNumber = value;
      else this.#values.push({ name, value: numberValue(type, value), position });
      return true;
    }
    if (this.#usesRingNumbers && name === "ringnumber" && /^[0-9]$/.test(text) && Number(text) < MAX_LINKS) {
      this.#ringNumber = Number(text);
      return true;
    }
    if (!INTERFACE_TEXTS.has(name)) return false;
    this.#values.push({ name, value: rawString(text), position });
    return true;
  }

  /**
   * Takes a key of a `member` section.
   * @throws LineError for another key than `memberaddr`
   */
  addMember(path: string, address: string, position: FilePosition): void {
    if (path !== `${SECTION}member.memberaddr`) {
      throw new LineError("unexpected-key", "A member section takes only the key memberaddr", {
        key: path,
        allowed: ["memberaddr"],
      });
    }
    this.#members.push({ address, position });
  }

  /** Stores the collected keys, and returns their prefix. Members are numbered from the last one, as C does. */
  store(map: ConfigMap): string {
    const link = `${SECTION}${this.#linkNumber ?? this.#ringNumber}`;
    for (const { name, value, position } of this.#values) map.store(`${link}.${name}`, value, position);
    this.#members.toReversed().forEach(({ address, position }, index) => {
      map.set(`${link}.member.${index}`, rawString(address), position);
    });
    return link;
  }
}

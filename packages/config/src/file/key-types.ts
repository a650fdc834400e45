import { bigValue, type IcmapValue, numberValue } from "@corosync/icmap";
import type { IntegerType, KeyType } from "../catalogue/catalogue-key.ts";
import { KEY_CATALOGUE } from "../catalogue/key-catalogue.ts";
import { rawString } from "./byte-text.ts";
import { parseInteger, parseUnsigned64 } from "./integer.ts";

/** Keys that are not strings, by their path in the file (spec config 2). */
export const NUMBER_KEYS: ReadonlyMap<string, Exclude<KeyType, "str">> = new Map(
  KEY_CATALOGUE.flatMap(({ path, type }) => (type === "str" ? [] : [[path, type]])),
);

const INTERFACE = "totem.interface.";
const interfaceKeys = KEY_CATALOGUE.filter(({ path }) => path.startsWith(INTERFACE)).map((key) => {
  return { ...key, name: key.path.slice(INTERFACE.length) };
});

/** The numeric keys of an interface section, with any limits below those of their types (spec config 2.2). */
export const INTERFACE_NUMBERS: ReadonlyMap<
  string,
  { readonly type: IntegerType; readonly maximum: number | undefined }
> = new Map(
  interfaceKeys.flatMap(({ name, type, maximum }) =>
    type === "str" || type === "u64" ? [] : [[name, { type, maximum }]],
  ),
);

/** The string keys of an interface section that are stored under the number of their link. */
export const INTERFACE_TEXTS: ReadonlySet<string> = new Set([
  "bindnetaddr",
  "mcastaddr",
  "broadcast",
  "knet_transport",
]);

/**
 * Converts the text of a key to its stored value.
 * @throws LineError when it is not a valid number of the type
 */
export function typedValue(key: string, text: string, type: KeyType): IcmapValue {
  if (type === "str") return rawString(text);
  if (type === "u64") return bigValue(type, parseUnsigned64(key, text));
  return numberValue(type, parseInteger(key, text, type));
}

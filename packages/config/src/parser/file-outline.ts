import { ConfigError } from "../config-error.ts";
import { ConfigMap, type ReadonlyConfigMap } from "../config-map.ts";
import { rawString } from "./byte-text.ts";
import { readSections, type SectionReader } from "./grammar.ts";

/** A file and its content. */
export interface FileContent {
  /** The path as it appears in error messages. */
  readonly path: string;
  readonly content: Uint8Array;
}

/** Facts about the whole file that decide how its lines are read. */
export interface FileOutline {
  /** Whether the transport uses the packet format of 2.x, and therefore its ciphers. */
  readonly legacyCiphers: boolean;
  /** Whether `ringnumber` identifies the interface sections, as in a 2.x file without a nodelist. */
  readonly ringNumbers: boolean;
}

/**
 * Returns the transport of a file that has the form of 2.x without a nodelist, where the default is udp (spec config
 * 6.1). Returns null if the file has a nodelist, or another transport. As in C, only keys count, so an empty `nodelist`
 * section is no nodelist.
 */
export function transportWithoutNodelist(map: ReadonlyConfigMap): "udp" | "udpu" | null {
  if (map.keysUnder("nodelist.").length > 0) return null;
  const transport = map.string("totem.transport") ?? "udp";
  return transport === "udp" || transport === "udpu" ? transport : null;
}

/**
 * Scans a file for its outline. Whether link 0 is complete cannot be known before `ringnumber` has been applied, so that
 * is left to `isWithoutNodelist`.
 */
export function fileOutline(file: FileContent): FileOutline {
  const { keys, brokeOffInNodelist } = scan(file);
  const transport = keys.string("totem.transport");
  const ringNumbers = !brokeOffInNodelist && transportWithoutNodelist(keys) !== null;
  return { legacyCiphers: ringNumbers || transport === "udp" || transport === "udpu", ringNumbers };
}

/**
 * Returns `totem.transport` and a key of the nodelist, up to the first syntax error. The parser reports that. If the
 * error comes after the beginning of a nodelist, that list only seems to be empty.
 */
function scan({ path, content }: FileContent): { keys: ReadonlyConfigMap; brokeOffInNodelist: boolean } {
  const keys = new ConfigMap();
  let hasNodelist = false;
  let hasNodeKey = false;
  const collector: SectionReader<null> = {
    topLevel: null,
    enter: (section) => {
      hasNodelist ||= section === "nodelist";
      return null;
    },
    item: (key, value) => {
      const isFirstOfNodelist = !hasNodeKey && key.startsWith("nodelist.");
      hasNodeKey ||= isFirstOfNodelist;
      if (isFirstOfNodelist || key === "totem.transport") keys.set(key, rawString(value));
    },
    leave: () => {},
  };
  try {
    readSections(path, content, collector);
    return { keys, brokeOffInNodelist: false };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { keys, brokeOffInNodelist: hasNodelist };
  }
}

import { ConfigError } from "../config-error.ts";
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

/** Scans a file for its outline. Errors are ignored here and reported later. */
export function fileOutline({ path, content }: FileContent): FileOutline {
  let transport: string | null = null;
  let nodelist = false;
  const finder: SectionReader<string> = {
    topLevel: "",
    enter: (section) => {
      if (section === "nodelist") nodelist = true;
      return section;
    },
    item: (key, value, section) => {
      if (section === "totem" && key === "totem.transport") transport = value;
    },
    leave: () => {},
  };
  try {
    readSections(path, content, finder);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
  }
  const udp = transport === "udp" || transport === "udpu";
  // Without a nodelist, the default transport is udp.
  const ringNumbers = !nodelist && (udp || transport === null);
  return { legacyCiphers: udp || ringNumbers, ringNumbers };
}

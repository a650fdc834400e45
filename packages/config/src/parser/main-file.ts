import type { KeyType } from "../catalogue/catalogue-key.ts";
import { catalogueKey, sectionOf } from "../catalogue/key-catalogue.ts";
import { type FilePosition, LineError } from "../config-error.ts";
import { type ConfigMap, MAX_KEY_CHARACTERS } from "../config-map.ts";
import { type AccountLookup, storeAccount } from "./accounts.ts";
import type { FileOutline } from "./file-outline.ts";
import type { SectionLines, SectionReader } from "./grammar.ts";
import { InterfaceSection } from "./interface-section.ts";
import { LoggerSection } from "./logger-section.ts";
import { ServiceSectionReader } from "./service-section.ts";
import { checkChoice, typedValue } from "./values.ts";

/** The sections in which some keys are special. Nested sections inherit this state (spec config 1.6). */
const SPECIAL_SECTIONS = [
  "totem",
  "totem.interface",
  "totem.interface.member",
  "system",
  "logging.logger_subsys",
  "logging.logging_daemon",
  "uidgid",
  "quorum",
  "quorum.device",
  "nodelist",
  "nodelist.node",
  "resources",
  "resources.system",
  "resources.system.memory_used",
  "resources.process",
  "resources.process.memory_used",
  "service",
] as const;

type SpecialSection = (typeof SPECIAL_SECTIONS)[number];
type LinkSection = "totem.interface" | "totem.interface.member";
type LogSection = "logging.logger_subsys" | "logging.logging_daemon";

/** The special section that a line is in, or null. Some sections collect their keys, and store them when they end. */
type FileState =
  | { readonly section: LinkSection; readonly link: InterfaceSection }
  | { readonly section: LogSection; readonly logger: LoggerSection }
  | { readonly section: "service"; readonly service: ServiceSectionReader }
  | { readonly section: Exclude<SpecialSection, LinkSection | LogSection | "service"> | null };

/** A section of corosync.conf. */
export interface Section extends SectionLines {
  /** Its path in the file, such as `totem.interface`. */
  readonly path: string;
  /** What its keys begin with in the map, such as `totem.interface.1`. */
  readonly prefix: string;
}

/** Reads corosync.conf into a map. */
export class MainFileReader implements SectionReader<FileState> {
  readonly topLevel: FileState = { section: null };
  /** The sections that have been read, in the order of their ends. */
  readonly sections: Section[] = [];
  #nodeNumber = 0;
  readonly #map: ConfigMap;
  readonly #accounts: AccountLookup;
  readonly #outline: FileOutline;

  constructor(map: ConfigMap, accounts: AccountLookup, outline: FileOutline) {
    this.#map = map;
    this.#accounts = accounts;
    this.#outline = outline;
  }

  enter(path: string, outer: FileState): FileState {
    const section = SPECIAL_SECTIONS.find((special) => special === path);
    if (section !== undefined) return this.#begin(section, outer);
    if (outer.section === "uidgid" || outer.section === "totem.interface.member") {
      throw new LineError("unexpected-section", `A ${outer.section} section cannot contain another section`, {
        key: path,
      });
    }
    return outer;
  }

  #begin(section: SpecialSection, outer: FileState): FileState {
    switch (section) {
      case "totem.interface":
      case "totem.interface.member": {
        // A member belongs to the interface section around it. Without one, it is never stored.
        const link =
          outer.section === "totem.interface" ? outer.link : new InterfaceSection(this.#outline.ringNumbers);
        return { section, link };
      }
      case "logging.logger_subsys":
        return { section, logger: new LoggerSection("logger_subsys") };
      case "logging.logging_daemon":
        return { section, logger: new LoggerSection("logging_daemon") };
      case "service":
        return { section, service: new ServiceSectionReader() };
      case "nodelist":
        // As in C, the nodes of a second nodelist overwrite those of the first.
        this.#nodeNumber = 0;
        return { section };
      default:
        return { section };
    }
  }

  leave(path: string, state: FileState, lines: SectionLines): void {
    // A section nested in a special one has its state, but does not end it.
    this.sections.push({ ...lines, path, prefix: path === state.section ? this.#finish(path, state) : path });
  }

  /** Stores what a special section has collected, and returns the prefix of its keys. */
  #finish(path: string, state: FileState): string {
    switch (state.section) {
      case "totem.interface":
        return state.link.store(this.#map);
      case "logging.logger_subsys":
      case "logging.logging_daemon":
        return state.logger.store(this.#map);
      case "nodelist.node":
        return `${path}.${this.#nodeNumber++}`;
      case "service": {
        const service = state.service.section();
        if (service !== null) this.#map.addService(service);
        return path;
      }
      default:
        return path;
    }
  }

  item(path: string, value: string, state: FileState, position: FilePosition): void {
    switch (state.section) {
      case "totem.interface": {
        const belongsToLink = state.link.take(path, value, position);
        if (!belongsToLink) this.#store(path, value, "str", position);
        break;
      }
      case "totem.interface.member":
        state.link.addMember(path, value, position);
        break;
      case "logging.logger_subsys":
      case "logging.logging_daemon":
        state.logger.take(path, value, position);
        break;
      case "uidgid":
        storeAccount(this.#map, this.#accounts, path, value, position);
        break;
      case "nodelist.node":
        this.#addNodeKey(path, value, position);
        break;
      case "service":
        state.service.take(path, value, position);
        this.#store(path, value, "str", position);
        break;
      default:
        if (state.section === "totem" || state.section === "system")
          checkChoice(path, value, this.#outline.legacyCiphers);
        this.#store(path, value, keyType(path, state.section), position);
    }
  }

  #store(path: string, value: string, type: KeyType, position: FilePosition): void {
    this.#map.store(path, typedValue(path, value, type), position);
  }

  #addNodeKey(path: string, value: string, position: FilePosition): void {
    const name = path.slice("nodelist.node.".length);
    // As in C, a key that the number makes too long is truncated, not refused.
    const key = `nodelist.node.${this.#nodeNumber}.${name}`.slice(0, MAX_KEY_CHARACTERS);
    this.#map.store(key, typedValue(key, value, catalogueKey(path)?.type ?? "str"), position);
  }
}

/** A key has a special type only while the state of its own section applies, directly or by inheritance. */
function keyType(path: string, section: SpecialSection | null): KeyType {
  switch (section) {
    case "totem":
    case "system":
    case "nodelist":
    case "quorum":
    case "quorum.device":
      if (sectionOf(path) !== section) return "str";
      return catalogueKey(path)?.type ?? "str";
    case "resources":
      return path.endsWith(".watchdog_timeout") ? "u32" : "str";
    case "resources.system":
    case "resources.system.memory_used":
    case "resources.process":
    case "resources.process.memory_used":
      return path.endsWith(".poll_period") ? "u64" : "str";
    default:
      return "str";
  }
}

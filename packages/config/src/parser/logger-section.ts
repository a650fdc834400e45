import { type FilePosition, LineError } from "../config-error.ts";
import { type ConfigMap, MAX_KEY_CHARACTERS } from "../config-map.ts";
import { rawString } from "./byte-text.ts";

interface LoggerKey {
  readonly name: string;
  readonly value: string;
  readonly position: FilePosition;
}

interface StoredSection {
  readonly prefix: string;
  /** The keys that name the section. */
  readonly names: readonly LoggerKey[];
}

/**
 * One `logger_subsys { }` or `logging_daemon { }`. Its keys are stored under a name that may appear anywhere in the
 * section. If a key appears twice, the first value wins (spec config 2.4).
 */
export class LoggerSection {
  readonly #keys: LoggerKey[] = [];
  #subsystem: LoggerKey | null = null;
  #daemon: LoggerKey | null = null;
  readonly #kind: "logger_subsys" | "logging_daemon";

  constructor(kind: "logger_subsys" | "logging_daemon") {
    this.#kind = kind;
  }

  take(path: string, value: string, position: FilePosition): void {
    const name = path.slice(`logging.${this.#kind}.`.length);
    const key = { name, value, position };
    if (name === "subsys") this.#subsystem = key;
    else if (name === "name" && this.#kind === "logging_daemon") this.#daemon = key;
    else this.#keys.push(key);
  }

  /**
   * Stores the collected keys, and returns their prefix.
   * @throws LineError when the section does not name itself, or a key cannot be stored
   */
  store(map: ConfigMap): string {
    const { prefix, names } = this.#kind === "logger_subsys" ? this.#subsystemKeys() : this.#daemonKeys();
    // Keys are stored in reverse, so the first one wins. The order also decides which error is found first.
    for (const { name, value, position } of [...this.#keys.toReversed(), ...names]) {
      // As in C, a key that the prefix makes too long is truncated, not refused.
      const key = `${prefix}.${name}`.slice(0, MAX_KEY_CHARACTERS);
      map.store(key, rawString(value), position);
    }
    return prefix;
  }

  #subsystemKeys(): StoredSection {
    if (this.#subsystem === null)
      throw new LineError("missing-key", "A logger_subsys section needs the key subsys", {
        key: "logging.logger_subsys.subsys",
      });
    return { prefix: `logging.logger_subsys.${this.#subsystem.value}`, names: [this.#subsystem] };
  }

  #daemonKeys(): StoredSection {
    const daemon = this.#daemon;
    const subsystem = this.#subsystem;
    if (daemon === null)
      throw new LineError("missing-key", "A logging_daemon section needs the key name", {
        key: "logging.logging_daemon.name",
      });
    // A section about this daemon is the same as one without a name.
    if (daemon.value === "corosync") {
      return subsystem === null ? { prefix: "logging", names: [] } : this.#subsystemKeys();
    }
    const prefix = `logging.logging_daemon.${daemon.value}`;
    if (subsystem === null) return { prefix, names: [daemon] };
    return { prefix: `${prefix}.${subsystem.value}`, names: [subsystem, daemon] };
  }
}

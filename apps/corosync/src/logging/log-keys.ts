import { ConfigError, type LogSettings, type ReadonlyConfigMap } from "@corosync/config";
import { readLogSettings, storeConfiguration } from "@corosync/config/internal";
import { sectionKeys } from "@corosync/executive/internal";
import type { Icmap } from "@corosync/icmap";
import { DaemonExit } from "../exit.ts";

const SECTION = "logging.";
const RELOADING = "config.reload_in_progress";

/** The log that the keys govern. */
export interface GovernedLog {
  /** @throws DaemonExit when a log file cannot be opened; the old settings stay in effect */
  reconfigure(settings: LogSettings): void;
  log(level: "error" | "notice", text: string): void;
}

/**
 * Applies changes of the `logging.*` keys to the running daemon's log (spec config 7.2). Invalid values are logged and
 * have no effect. Changes during a reload are skipped, because the reload applies them itself.
 */
export class LogKeys {
  readonly #map: Icmap;
  readonly #governed: GovernedLog;
  #storing = false;

  constructor(map: Icmap, governed: GovernedLog) {
    this.#map = map;
    this.#governed = governed;
    map.track(SECTION, { add: true, modify: true, delete: true, prefix: true }, (change) => {
      if (this.#storing || map.number(RELOADING, "u8") === 1) return;
      this.#attempt(() => governed.reconfigure(readLogSettings(sectionKeys(map, SECTION, change))));
    });
  }

  /**
   * Applies the log settings of the configuration file and ignores its other sections.
   * @param readFile gives the keys of the file as it is now; may throw a ConfigError
   */
  readAgain(readFile: () => ReadonlyConfigMap): void {
    this.#attempt(() => {
      const file = readFile();
      this.#governed.reconfigure(readLogSettings(file));
      this.#store(file);
      this.#governed.log("notice", "The log settings were reloaded.");
    });
  }

  #attempt(change: () => void): void {
    try {
      change();
    } catch (error) {
      if (!(error instanceof ConfigError || error instanceof DaemonExit)) throw error;
      this.#governed.log("error", `The log settings were not changed: ${error.message}`);
    }
  }

  /** Copies the file's log keys to the map without applying them a second time. */
  #store(file: ReadonlyConfigMap): void {
    this.#storing = true;
    try {
      const wanted = file.keysUnder(SECTION);
      const gone = [...this.#map.keys(SECTION)].filter((key) => !wanted.includes(key));
      for (const key of gone) this.#map.delete(key);
      storeConfiguration(
        this.#map,
        wanted.map((key) => [key, file.get(key)!]),
      );
    } finally {
      this.#storing = false;
    }
  }
}

import type { FilePosition } from "../config-error.ts";
import { displayText } from "./byte-text.ts";

/** A `service` section that names a package to load. */
export interface ServiceSection {
  /** The module to load: a package name, an absolute path, or a `file:` URL. */
  readonly name: string;
  /**
   * The settings that are passed to the service: all keys of the section except `name`, by their paths within the
   * section.
   */
  readonly settings: ReadonlyMap<string, string>;
  /** The file and line of the section's `name` key. */
  readonly position: FilePosition;
}

/** Services that corosync 1.x loaded, and those of its time that came with other programs. */
const LEGACY_SERVICE_NAME = /^((corosync|openais)_.*|pacemaker|cman)$/;

/** Gathers the keys of one `service` section. */
export class ServiceSectionReader {
  #nameLine: Pick<ServiceSection, "name" | "position"> | null = null;
  readonly #settings = new Map<string, string>();

  take(path: string, value: string, position: FilePosition): void {
    const key = displayText(path.slice("service.".length));
    if (key === "name") this.#nameLine = { name: displayText(value), position };
    else this.#settings.set(key, displayText(value));
  }

  /**
   * Returns the section, or null if it has no name or is meant for corosync 1.x (spec config 6.1). A 1.x section has
   * the key `ver` or names a service of that time; 2.x and 3.x ignore it.
   */
  section(): ServiceSection | null {
    if (this.#nameLine === null) return null;
    const { name, position } = this.#nameLine;
    if (this.#settings.has("ver") || LEGACY_SERVICE_NAME.test(name)) return null;
    return { name, settings: this.#settings, position };
  }
}

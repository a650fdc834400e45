import { checkArgument, STRING } from "@corosync/support";

/** A key and its line, counted from 0. */
interface Entry {
  readonly line: number;
  readonly value: string;
}

/** A section, with the lines of its braces. */
export interface Section {
  readonly path: string;
  readonly start: number;
  end: number;
  /** If a key is repeated, the last one counts. */
  readonly entries: Map<string, Entry>;
}

/** The lines of a file and the sections that they form (spec config 1.2 to 1.4). Errors are left to the parser. */
export class Outline {
  readonly lines: readonly string[];
  readonly #newline: string;
  readonly #sections: Section[] = [];

  constructor(text: string) {
    checkArgument("text", text, STRING);
    this.#newline = text.includes("\r\n") ? "\r\n" : "\n";
    this.lines = text.split(/\r?\n/);
    const open: Section[] = [];
    for (const [line, content] of this.lines.map((one) => one.trim()).entries()) {
      if (content.startsWith("#")) continue;
      const outer = open.at(-1);
      const colon = content.indexOf(":");
      if (content.includes("{")) {
        const name = content.slice(0, content.indexOf("{")).replace(/[\s:]+$/, "");
        open.push({
          path: outer ? `${outer.path}.${name}` : name,
          start: line,
          end: line,
          entries: new Map(),
        });
      } else if (colon !== -1) {
        outer?.entries.set(content.slice(0, colon).trim(), { line, value: content.slice(colon + 1).trim() });
      } else if (content === "}" && outer !== undefined) {
        outer.end = line;
        this.#sections.push(open.pop()!);
      }
    }
  }

  /** @param index selects one of the sections that have this path */
  sections(path: string, index?: number): readonly Section[] {
    const all = this.#sections.filter((section) => section.path === path);
    return index === undefined ? all : all.slice(index, index + 1);
  }

  entry(path: string, key: string, index?: number): Entry | undefined {
    return this.sections(path, index)
      .flatMap(({ entries }) => entries.get(key) ?? [])
      .at(-1);
  }

  indentOf(line: number): string {
    return /^\s*/.exec(this.lines[line]!)![0];
  }

  indentWithin({ entries, start }: Section): string {
    const [first] = entries.values();
    if (first !== undefined) return this.indentOf(first.line);
    const firstIndented = this.lines.findIndex((line) => /^\s+\w/.test(line));
    return this.indentOf(start) + (firstIndented === -1 ? "\t" : this.indentOf(firstIndented));
  }

  /** Returns the text with a key set, or with null removed. A key of a section that the file lacks is not set. */
  with(path: string, key: string, value: string | null, index?: number): string {
    const entry = this.entry(path, key, index);
    if (entry !== undefined && value === null)
      return new Outline(this.spliced(entry.line, 1, [])).with(path, key, null, index);
    if (entry !== undefined)
      return this.spliced(entry.line, 1, [`${this.indentOf(entry.line)}${key}: ${value}`]);
    const [section] = this.sections(path, index);
    if (section === undefined || value === null) return this.lines.join(this.#newline);
    const after = Math.max(section.start, ...[...section.entries.values()].map(({ line }) => line));
    return this.spliced(after + 1, 0, [`${this.indentWithin(section)}${key}: ${value}`]);
  }

  /** Returns the outline with this section and those around it. Missing ones are added at the end. */
  withSection(path: string): Outline {
    if (this.sections(path).length > 0) return this;
    const dot = path.lastIndexOf(".");
    if (dot === -1) {
      const end = this.lines.findLastIndex((line) => line !== "") + 1;
      return new Outline(this.spliced(end, 0, [`${path} {`, "}"]));
    }
    const file = this.withSection(path.slice(0, dot));
    const outer = file.sections(path.slice(0, dot))[0]!;
    const indent = file.indentWithin(outer);
    return new Outline(file.spliced(outer.end, 0, [`${indent}${path.slice(dot + 1)} {`, `${indent}}`]));
  }

  spliced(start: number, count: number, added: readonly string[]): string {
    return this.lines.toSpliced(start, count, ...added).join(this.#newline);
  }
}

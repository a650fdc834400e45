import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { basename, resolve } from "node:path";
import { describe, expect, it } from "vitest";

const ROOT = resolve(import.meta.dirname, "../..");
const PROTOCOL = "docs/protocol/";

const files = execFileSync("git", ["ls-files", "--cached", "--others", "--exclude-standard"], {
  cwd: ROOT,
  encoding: "utf8",
})
  .split("\n")
  .filter((file) => /\.(ts|mts|mjs|js|md)$/.test(file) && existsSync(`${ROOT}/${file}`));

function read(file: string): string {
  return readFileSync(`${ROOT}/${file}`, "utf8");
}

/** The sections of a document and the entries of its lists: "10.3", "Q7", "M8". */
function sectionsOf(document: string): ReadonlySet<string> {
  const headings = document.matchAll(/^#{2,4} (\d+(?:\.\d+)*)\.? /gm);
  const entries = document.matchAll(/^(?:\| |- \*\*)([A-Z]\d+)[ *]/gm);
  return new Set([...headings, ...entries].map((match) => match[1]!));
}

/** The sections of each document cited as "spec NAME 1.2". The names come from the opening page's table. */
const documents = new Map<string, ReadonlySet<string>>();
for (const [, names, file] of read(`${PROTOCOL}README.md`).matchAll(
  /^\| ((?:`[\w-]+`(?:, )?)+) \| \[([\w-]+\.md)\]/gm,
))
  for (const name of names!.match(/[\w-]+/g)!) documents.set(name, sectionsOf(read(PROTOCOL + file!)));

const SECTION = String.raw`[A-Z]?\d+(?:\.\d+)*`;
const CITATION = new RegExp(
  String.raw`\bspec ([a-z][\w-]*)((?: sections?)? ${SECTION}(?:(?:, | and | to )${SECTION})*)?`,
  "g",
);

/** Finds citations of sections that do not exist, such as "spec totem 99.1". */
function unresolved(text: string): string[] {
  // A citation may wrap across comment lines.
  const flat = text.replace(/\s*\n[ \t]*(?:\*|\/\/|#)?[ \t]*/g, " ");
  return [...flat.matchAll(CITATION)].flatMap(([, name, list]) => {
    const sections = documents.get(name!);
    // Without a section number, the word after "spec" may be ordinary prose.
    if (sections === undefined) return list === undefined ? [] : [`spec ${name}${list}`];
    const cited = list?.match(new RegExp(SECTION, "g")) ?? [];
    return cited.filter((section) => !sections.has(section)).map((section) => `spec ${name} ${section}`);
  });
}

describe("the protocol's documents", () => {
  it("have every section that something cites", () => {
    expect(documents.size).toBeGreaterThan(5);
    const wrong = files.flatMap((file) => unresolved(read(file)).map((citation) => `${file}: ${citation}`));
    expect(wrong.filter((line) => !line.startsWith("tools/test-run/citations.test.ts"))).toEqual([]);
  });

  it("are read as they are cited", () => {
    expect(unresolved("(spec totem 10.3, Q7 and 6.3)\n * and spec\n * config 1.7, spec services D3")).toEqual(
      [],
    );
    expect(unresolved("spec totem 10.3, 99 and Q99; spec nothing 1")).toEqual([
      "spec totem 99",
      "spec totem Q99",
      "spec nothing 1",
    ]);
  });

  it("name only captures that are here", () => {
    const present = new Set(
      execFileSync("git", ["ls-files", "*.json", "*.txt"], { cwd: ROOT, encoding: "utf8" })
        .split("\n")
        .map((file) => basename(file)),
    );
    const named = files
      .filter((file) => file.startsWith(PROTOCOL))
      .flatMap((file) => read(file).match(/[\w.-]+\.json/g) ?? []);
    expect(named.length).toBeGreaterThan(20);
    expect(named.filter((name) => !present.has(name))).toEqual([]);
  });
});

it("the architecture names only files that are there", () => {
  const named = read("docs/architecture.md").match(/(?<=`)[\w-]+\/src\/[\w/-]+\.ts(?=`)/g) ?? [];
  expect(named.length).toBeGreaterThan(10);
  expect(named.filter((file) => !existsSync(`${ROOT}/packages/${file}`))).toEqual([]);
});

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { listSuites, selectSuites } from "./suites.mjs";

const root = fileURLToPath(new URL("../../", import.meta.url));

function read(path: string): string {
  return readFileSync(join(root, path), "utf8");
}

interface Manifest {
  readonly scripts?: Record<string, string>;
  readonly dependencies?: Record<string, string>;
  readonly devDependencies?: Record<string, string>;
  readonly optionalDependencies?: Record<string, string>;
}

function manifests(): Manifest[] {
  const folders = ["packages", "apps", "tools", "examples"].flatMap((parent) =>
    readdirSync(join(root, parent)).map((name) => `${parent}/${name}`),
  );
  return ["", ...folders]
    .map((folder) => join(folder, "package.json"))
    .filter((path) => existsSync(join(root, path)))
    .map((path) => JSON.parse(read(path)) as Manifest);
}

const GENERATED = /^(node_modules|dist|programs|\..*)$/;

/** Lists the files and folders below a folder, relative to the root and without what is installed or built. */
function tree(folder: string): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true })
    .filter(({ name }) => !GENERATED.test(name))
    .flatMap((entry) => {
      const path = join(folder, entry.name);
      return entry.isDirectory() ? [path, ...tree(path)] : [path];
    });
}

const paths = tree("");
const documents = paths.filter((path) => /^([^/]+|docs\/.+|\w+\/([^/]+\/)?README)\.md$/.test(path));

/** Returns the anchors of a document's headings, as GitHub derives them. */
function anchors(document: string): string[] {
  return [...read(document).matchAll(/^#+ (.*)/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\d _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

describe("the documents", () => {
  it("give the reason for every third-party package", () => {
    const used = manifests().flatMap((manifest) =>
      Object.keys({
        ...manifest.dependencies,
        ...manifest.devDependencies,
        ...manifest.optionalDependencies,
      }),
    );
    const listed = new Set(
      [...read("docs/dependencies.md").matchAll(/^\| `([^`]+)`/gm)].map((match) => match[1]),
    );
    const foreign = new Set(used.filter((name) => !name.startsWith("@corosync/")));
    expect([...listed].sort()).toEqual([...foreign].sort());
  });

  it("give every example of a corosync.conf a quorum provider, without which each side of a split is quorate", () => {
    const examples = paths
      .filter((path) => /\.(md|conf|example|ya?ml)$/.test(path) && !path.includes("/test/"))
      .flatMap((path) =>
        read(path)
          .split("```")
          .map((text) => ({ path, text })),
      )
      .filter(({ text }) => /^\s*nodelist \{$/m.test(text));
    expect(examples.length).toBeGreaterThanOrEqual(4);
    const lacking = examples.filter(({ text }) => !/^\s*provider: corosync_votequorum$/m.test(text));
    expect(lacking.map(({ path }) => path)).toEqual([]);
  });

  it.each(documents)("%s links to files and headings that exist", (document) => {
    const targets = [...read(document).matchAll(/\]\((?!https?:)([^)\s]+)\)/g)].map(
      (match) => match[1] ?? "",
    );
    const broken = targets.filter((target) => {
      const [path = "", anchor] = target.split("#");
      const file = path === "" ? document : join(dirname(document), path);
      return !existsSync(join(root, file)) || (anchor !== undefined && !anchors(file).includes(anchor));
    });
    expect(broken).toEqual([]);
  });

  it.each(documents)("%s names source files and folders that exist", (document) => {
    const named = [...read(document).matchAll(/`([\w./-]+?)\/?`/g)]
      .map((match) => match[1] ?? "")
      .filter((path) => /^(packages|apps|tools|examples|docs)\/|\w\/src\b|\w\.tsx?$/.test(path))
      .filter((path) => !path.split("/").some((name) => GENERATED.test(name)));
    // A path may be given relative to any folder that the text around it has named.
    expect(named.filter((path) => !paths.some((known) => `/${known}`.endsWith(`/${path}`)))).toEqual([]);
  });

  const suites = listSuites(root);
  const workflows = readdirSync(join(root, ".github/workflows")).map((name) => `.github/workflows/${name}`);
  it.each([...documents, ...workflows, ".ci/run"])("%s names commands that exist", (document) => {
    const scripts = manifests()[0]?.scripts ?? {};
    const named = [...read(document).matchAll(/npm run ([a-z:-]+)/g)].map((match) => match[1] ?? "");
    expect(named.filter((name) => !(name in scripts))).toEqual([]);
    // A word in capitals stands for a parameter, as in `mutation AREA`.
    const commands = /(?<=npm test -- )[a-z][a-z\d-]*( [a-z\d.-]+)?(?![\w-]| [A-Z])/g;
    for (const words of read(document).match(commands) ?? [])
      expect(() => selectSuites(suites, words.split(" "))).not.toThrow();
  });
});

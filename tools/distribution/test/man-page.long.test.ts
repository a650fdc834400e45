import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { manPageSources, renderManPage } from "../src/index.ts";
import { root } from "./build-distribution.ts";

const pages = manPageSources(root).map(({ name, path }) => ({ name, markdown: readFileSync(path, "utf8") }));
const names = pages.map(({ name }) => name);

/** The program names from the packages' `bin` entries. */
const programs = ["apps/corosync", "apps/tools"].flatMap((folder) =>
  Object.keys((JSON.parse(readFileSync(join(root, folder, "package.json"), "utf8")) as { bin: object }).bin),
);

describe("manual pages", () => {
  it("exist for every program, the configuration and the overviews", () => {
    const expected = [...programs.map((program) => `${program}.8`), "corosync.conf.5", "corosync_overview.8"];
    expect(names).toEqual(expect.arrayContaining([...expected, "cpg_overview.8", "sam_overview.8"]));
  });

  it.each(pages)("$name begins with its name and refers to pages that exist", ({ name, markdown }) => {
    const [title, section] = [name.slice(0, -2), name.slice(-1)];
    expect(markdown.startsWith(`# ${title}(${section}) -- `)).toBe(true);
    const references = [...markdown.matchAll(/\b((?:corosync|cpg|sam)[\w.-]*)\(([58])\)/g)].map(
      ([, page, of]) => `${page}.${of}`,
    );
    for (const reference of references) expect(names, `in ${name}`).toContain(reference);
  });

  it("are the same for the same sources", () => {
    const { markdown } = pages[0]!;
    const render = () => renderManPage(markdown, "1.2.3", "2026-01-02");
    expect(render()).toBe(render());
    expect(render()).toMatch(/^\.TH "\w+" "\d" "January 2026" "1\.2\.3" "Corosync Cluster Engine"/m);
  });

  it.each(programs)("%s documents every option of the program", (program) => {
    // The daemon has no -h; it answers an option that it does not have with its usage.
    const usage = program === "corosync" ? "-?" : "-h";
    // Run the program through npm's link, as a developer in the checkout would.
    const { stdout, stderr } = spawnSync(join(root, "node_modules/.bin", program), [usage], {
      encoding: "utf8",
    });
    const options = new Set(
      [...`${stdout}${stderr}`.matchAll(/(?<![\w-])-[A-Za-z]\b(?!-)/g)].map(([option]) => option),
    );
    const { markdown } = pages.find(({ name }) => name === `${program}.8`)!;
    for (const option of options) expect(markdown).toContain(`\`${option}\``);
    expect(options.size).toBeGreaterThan(1);
  });
});

import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { CATALOGUE_SECTIONS, catalogueKey, filePath, KEY_CATALOGUE, sectionKeys } from "./key-catalogue.ts";

const manual = readFileSync(
  new URL("../../../../apps/corosync/man/corosync.conf.5.md", import.meta.url),
  "utf8",
);

describe("the catalogue of keys", () => {
  it("has each key once", () => {
    expect(new Set(KEY_CATALOGUE.map(({ path }) => path)).size).toBe(KEY_CATALOGUE.length);
  });

  it("has choices and defaults that fit the type of their key", () => {
    for (const { path, type, choices, fallback } of KEY_CATALOGUE) {
      if (choices === undefined) continue;
      expect(type, path).toBe("str");
      if (fallback === null) continue;
      // Exceptions follow a semicolon, as in "ipv6-4; ipv4 for udp".
      const [usualDefault] = fallback.split(";");
      expect(choices, path).toContain(usualDefault);
    }
  });

  it.each(KEY_CATALOGUE.map(({ path }) => path))("the manual page has %s", (path) => {
    const names = path.replace("ringX_addr", "ring0_addr").split(".").slice(1);
    // For keys in subsections of resources and quorum, the page need only name the subsection.
    const isDocumentedBySection = /^(resources|quorum\.device)\./.test(path);
    const name = isDocumentedBySection ? names[0] : names.at(-1);
    expect(manual).toMatch(new RegExp(`\\b${name}\\b`));
  });

  it("has no section that the manual page's list of sections lacks", () => {
    const list = /^The sections at the top are (.*?)\./m.exec(manual)![1]!;
    const sections = [...CATALOGUE_SECTIONS].filter((path) => !path.includes("."));
    expect(list.match(/(?<=`)\w+(?=`)/g)).toEqual(expect.arrayContaining([...sections, "service"]));
  });

  it.each<[key: string, path: string]>([
    ["nodelist.node.10.ring0_addr", "nodelist.node.ring0_addr"],
    ["totem.interface.7.mcastport", "totem.interface.mcastport"],
    ["totem.interface.0.member.3", "totem.interface.member.memberaddr"],
    ["logging.logger_subsys.MAIN.debug", "logging.logger_subsys.debug"],
    ["logging.logging_daemon.x.y.debug", "logging.logging_daemon.debug"],
    ["uidgid.config.gid.0", "uidgid.gid"],
    ["totem.token", "totem.token"],
  ])("%s of cmap is %s of the file", (key, path) => {
    expect(filePath(key)).toBe(path);
    expect(catalogueKey(path)).toBeDefined();
  });

  it("lists the keys of a section, the addresses of all links among them", () => {
    expect(sectionKeys("nodelist.node")).toContain("ring7_addr");
    expect(sectionKeys("system")).toContain("state_dir");
    expect(sectionKeys("nothing")).toEqual([]);
  });
});

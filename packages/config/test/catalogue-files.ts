import { type CatalogueKey, KEY_CATALOGUE } from "@corosync/config";
import * as fc from "fast-check";

/** The lines of a file, by their keys in the map. Null stands for no line. */
export type Settings = Readonly<Record<string, string | null>>;

/** Lines that name their section or have no key of their own in the map. */
const STRUCTURAL = /number$|subsys$|daemon\.name$|memberaddr|ringX|^uidgid/;

/** The catalogue's entries, with the keys that they have for two links, a node, a subsystem and a daemon. */
export const CATALOGUE = KEY_CATALOGUE.filter(({ path }) => !STRUCTURAL.test(path)).flatMap((entry) => {
  const keys = [0, 1].map((link) =>
    entry.path
      .replace(/interface\./, `$&${link}.`)
      .replace(/\.node\./, "$&1.")
      .replace(/_(subsys|daemon)\./, "$&CPG."),
  );
  return [...new Set(keys)].map((key) => ({ ...entry, key }));
});

/** Some values that the parser accepts for a key. */
export function valuesOf({ choices, type, path }: CatalogueKey): readonly string[] {
  if (path.endsWith("addr")) return path.endsWith("mcastaddr") ? ["239.1.1.1", "239.1.1.2"] : ["10.66.0.0"];
  return choices?.filter((one) => !/3des|sctp/.test(one)) ?? (type === "u8" ? ["1", "0"] : ["1500", "5405"]);
}

/** One of these keys, with a value or null. */
export const settingOf = (entries: typeof CATALOGUE) =>
  fc
    .constantFrom(...entries)
    .chain((one) => fc.tuple(fc.constant(one.key), fc.constantFrom(null, ...valuesOf(one))));

/** Writes a file of two nodes, without the editor. Every other key gets its own sections, which may repeat. */
export function fileOf(settings: Settings, links: readonly number[] = [0]): string {
  const nodes = [1, 2].flatMap((id, at) => [
    [`nodelist.node.${at}.nodeid`, `${id}`],
    [`nodelist.node.${at}.name`, `g${id}`],
    ...links.map((link) => [`nodelist.node.${at}.ring${link}_addr`, `10.66.${link}.${id}`]),
  ]);
  const all = Object.entries({ "totem.version": "2", ...Object.fromEntries(nodes), ...settings });
  const written = all.flatMap(([key, value]) => (value === null ? [] : { path: key.split("."), value }));
  const line = ({ path, value }: (typeof written)[number]) => `${path.at(-1)}:   ${value}\n`;
  const node = (at: string) =>
    written
      .filter(({ path }) => path[1] === "node" && path[2] === at)
      .map(line)
      .join("");
  const outsideNodes = written.filter(({ path }) => path[0] === "nodelist" && path[1] !== "node").map(line);
  const others = written
    .filter(({ path }) => path[0] !== "nodelist")
    .map((one) => {
      const naming = { interface: "linknumber", logger_subsys: "subsys", logging_daemon: "name" }[
        one.path[1]!
      ];
      const body = line(one) + (naming ? `${naming}: ${one.path[2]}\n` : "");
      return one.path.slice(0, naming ? 2 : -1).reduceRight((inner, name) => `${name} {\n${inner}}\n`, body);
    });
  return `${others.join("")}nodelist {\nnode {\n${node("0")}}\nnode {\n${node("1")}}\n${outsideNodes.join("")}}\n`;
}

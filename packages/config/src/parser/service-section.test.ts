import { stringValue } from "@corosync/icmap/internal";
import { describe, expect, it } from "vitest";
import { unusedKeys } from "../warnings/unused-keys.ts";
import { parseConfiguration } from "./parse-configuration.ts";

function parse(...lines: string[]) {
  const content = new TextEncoder().encode(`${lines.join("\n")}\n`);
  const accounts = { userId: () => null, groupId: () => null };
  return parseConfiguration({ main: { path: "f", content }, uidgid: [] }, accounts);
}

const names = (map: ReturnType<typeof parse>) => map.services.map(({ name }) => name);

describe("service sections", () => {
  it("name packages, each with its line and settings, in the order of the file", () => {
    const map = parse(
      "service {",
      "  name: @corosync/lock",
      "}",
      "totem {",
      "}",
      "service {",
      "  ttl: 5",
      "  name: /opt/größe/main.js",
      "  store {",
      "    path: /x",
      "  }",
      "}",
    );
    expect(map.services).toEqual([
      { name: "@corosync/lock", settings: new Map(), position: { file: "f", line: 2 } },
      {
        name: "/opt/größe/main.js",
        settings: new Map([
          ["ttl", "5"],
          ["store.path", "/x"],
        ]),
        position: { file: "f", line: 8 },
      },
    ]);
    expect(map.copy().services).toEqual(map.services);
    expect(unusedKeys(map)).toEqual([]);
  });

  it("store in cmap what C does: the last value of each key", () => {
    const map = parse("service {", "name: a", "x: 1", "}", "service {", "name: b", "}");
    expect([...map]).toEqual([
      ["service.name", stringValue("b")],
      ["service.x", stringValue("1")],
    ]);
  });

  it.each([
    { lines: ["name: corosync_pload"] },
    { lines: ["name: openais_ckpt"] },
    { lines: ["name: pacemaker"] },
    { lines: ["name: mine", "ver: 0"] },
    { lines: ["ver: 1", "name: mine"] },
    { lines: ["use_logd: yes"] },
  ])("of corosync 1.x are reported as ineffective (spec config 6.1): $lines", ({ lines }) => {
    const map = parse("service {", ...lines, "}");
    expect(names(map)).toEqual([]);
    expect(unusedKeys(map).map(({ kind }) => kind)).toEqual(lines.map(() => "never"));
  });

  it("of 1.x do not affect one that loads a package", () => {
    const map = parse("service {", "name: my", "}", "service {", "name: pacemaker", "ver: 0", "}");
    expect(names(map)).toEqual(["my"]);
    expect(unusedKeys(map).map(({ key }) => key)).toEqual(["service.name", "service.ver"]);
  });

  it("are recognized only at the top level", () => {
    expect(names(parse("totem {", "service {", "name: my", "}", "}", "service.name: my"))).toEqual([]);
  });
});

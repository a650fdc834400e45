import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { billOfMaterials } from "./sbom.ts";

it("lists what runs, with Node, and none of the developers' tools", () => {
  const { components } = billOfMaterials(fileURLToPath(new URL("../../..", import.meta.url)));
  const names = components.map(({ name }) => name);
  expect(names).toEqual(
    expect.arrayContaining([
      "@corosync/embedded",
      "pino",
      "sonic-boom",
      "@koromix/koffi-linux-arm64",
      "koffi",
      "node",
    ]),
  );
  expect(names.filter((name) => ["vitest", "rolldown", "@corosync/lab-process"].includes(name))).toEqual([]);
  expect(components).toContainEqual(
    expect.objectContaining({
      purl: expect.stringMatching(/^pkg:npm\/%40noble\/hashes@\d/),
      licenses: [{ expression: "MIT" }],
    }),
  );
});

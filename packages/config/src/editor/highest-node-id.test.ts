import * as fc from "fast-check";
import { expect, it } from "vitest";
import { parseConfig } from "../parser/parse-config.ts";
import { addNode, removeNode } from "./edit-configuration.ts";
import { HIGHEST_NODE_ID, highestNodeId, keepHighestNodeId } from "./highest-node-id.ts";
import { listNodes } from "./listed-nodes.ts";
import { setValue } from "./set-value.ts";

const TOTEM = "totem {\nversion: 2\n}\n";
const fileOf = (ids: readonly number[]) =>
  `${TOTEM}nodelist {\n${ids.map((id) => `node {\nnodeid: ${id}\nring0_addr: host${id}\n}\n`).join("")}}\n`;
const idsOf = (text: string) => listNodes(text).map(({ nodeId }) => nodeId!);

it("gives no node an id that was used before, however nodes are removed", async () => {
  const step = fc.tuple(fc.constantFrom("add", "remove", "replace file"), fc.nat());
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      let text = fileOf([2, 5, 3]);
      const used = new Set(idsOf(text));
      for (const [kind, choice] of steps) {
        const ids = idsOf(text);
        const chosen = ids[choice % ids.length];
        if (kind === "add" || ids.length === 1) {
          text = addNode(text, { name: `new${used.size}`, addresses: [`new${used.size}`] });
          expect(used).not.toContain(idsOf(text).at(-1));
          used.add(idsOf(text).at(-1)!);
        } else if (kind === "remove") text = removeNode(text, `${chosen}`);
        else text = keepHighestNodeId(text, fileOf(ids.filter((id) => id !== chosen)));
        expect(highestNodeId(parseConfig(text))).toBe(Math.max(...used));
      }
    }),
    { numRuns: 30 },
  );
});

it("gives a node a used id on request, and keeps the record", () => {
  const text = addNode(setValue(fileOf([1]), HIGHEST_NODE_ID, 7), { name: "b", addresses: ["b"], nodeId: 2 });
  expect([idsOf(text), highestNodeId(parseConfig(text))]).toEqual([[1, 2], 7]);
});

it.each([fileOf([2]), TOTEM])("adds no record to %j, which needs none", (text) => {
  expect(keepHighestNodeId(fileOf([1, 2]), text)).toBe(text);
});

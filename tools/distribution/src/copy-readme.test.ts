import { expect, it } from "vitest";
import { withoutLocalLinks } from "./copy-readme.ts";

it("keeps the text of links to files that are not in the package", () => {
  expect(withoutLocalLinks("See [one order](../../docs/order.md#ring) and [`sam`](docs/sam.md).")).toBe(
    "See one order and `sam`.",
  );
});

it("leaves links to the web and within the page, and code, as they are", () => {
  const text = "[Web](https://example.org/), [below](#below), `on[fn](id)`\n\n```ts\non[fn](id);\n```\n";
  expect(withoutLocalLinks(text)).toBe(text);
});

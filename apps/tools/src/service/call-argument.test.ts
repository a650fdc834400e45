import { expect, it } from "vitest";
import { readArgument } from "./call-argument.ts";
import type { ServiceStreams } from "./subcommand.ts";

it.each([
  ['{"title":\u00a0"Send invoices"}', "has a no-break space (U+00A0) outside a string"],
  ['{\r\n\u200b"title":"Send invoices"}', "has a zero-width space (U+200B) outside a string"],
  ['["a \\" b",\u202f1]', "has an invisible character (U+202F) outside a string"],
  ["{“title”:“Send\u00a0invoices”}", "has the typographic quote “"],
  ['{\n  title: "“Send”\u00a0invoices"\n}', "Strings and keys need double quotes"],
])("names the cause of the syntax error in %j", async (text, cause) => {
  await expect(readArgument(text, {} as ServiceStreams)).rejects.toThrow(cause);
});

import { expect, it } from "vitest";
import { serviceStatus } from "../../test/node-status.ts";
import { listText, statusText } from "./status-text.ts";

it.each([
  [0, "-", "not measured yet"],
  [1536, "1.5 KiB", "1.5 KiB of 256 MiB"],
])("prints a size of %i bytes", (bytes, inList, inStatus) => {
  const service = serviceStatus({ bytes });
  expect(listText([service]).split("\n")[1]!.split(/ {2,}/)[4]).toBe(inList);
  expect(statusText(service, { localId: 1, names: new Map() })).toMatch(RegExp(`State size: +${inStatus}\n`));
});

import { expect, it } from "vitest";
import { totemConfig } from "./totem-config.ts";

it("gives a setting that is undefined its default", () => {
  const settings: object = { failureTimeoutMs: undefined, heartbeatFailuresAllowed: undefined };
  expect(totemConfig(3, settings)).toEqual(totemConfig(3));
});

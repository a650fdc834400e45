import { expect, it } from "vitest";
import { deviceNameFromWire, deviceNameToWire } from "./device-name-text.ts";

it("keeps a byte order mark in a device name, and refuses a lone surrogate", () => {
  expect(deviceNameFromWire(deviceNameToWire("\ufeffnet", "register"))).toBe("\ufeffnet");
  expect(() => deviceNameToWire("net\ud83d", "register")).toThrow("lone surrogate");
});

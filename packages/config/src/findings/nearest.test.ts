import { describe, expect, it } from "vitest";
import { nearest } from "./nearest.ts";

describe("nearest", () => {
  it.each([
    { word: "aes265", candidates: ["none", "aes256", "aes192"], wanted: "aes256" },
    { word: "tokn", candidates: ["token", "join", "token_warning"], wanted: "token" },
    { word: "Off", candidates: ["on", "off"], wanted: "off" },
    { word: "yess", candidates: ["yes", "no"], wanted: "yes" },
    { word: "wanr", candidates: ["alert", "info", "warning"], wanted: "warning" },
    { word: "warn", candidates: ["alert", "warning"], wanted: "warning" },
    { word: "ifno", candidates: ["info", "notice"], wanted: "info" },
    { word: "transprot", candidates: ["transport", "threads"], wanted: "transport" },
    { word: "a-word-of-its-own", candidates: ["token", "join"], wanted: null },
    { word: "x", candidates: ["no", "on"], wanted: null },
  ])("$word: $candidates gives $wanted", ({ word, candidates, wanted }) => {
    expect(nearest(word, candidates)).toBe(wanted);
  });
});

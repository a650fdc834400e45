import { expect, it } from "vitest";
import { releaseNotes } from "./release-notes.ts";

const CHANGELOG = `# Changelog
## 1.0.10
Newer.
## 1.0.1 (2027-01-02)
### Fixes
See [the guide](docs/guide.md).
## 1.0.0
Older.`;

it("takes only the section of that version", () => {
  expect(releaseNotes(CHANGELOG, "1.0.1")).toBe("### Fixes\nSee the guide.\n");
});

it("refuses a version without a section", () => {
  expect(() => releaseNotes(CHANGELOG, "1.0.2")).toThrow('no heading "## 1.0.2"');
});

import { withoutLocalLinks } from "./copy-readme.ts";

/**
 * Returns the text under a version's heading in the changelog, without links to files of the repository.
 * @throws Error when there is no such heading
 */
export function releaseNotes(changelog: string, version: string): string {
  const section = changelog.split(/^## /m).find((text) => text.split(/\s/, 1)[0] === version);
  if (section === undefined)
    throw new Error(`CHANGELOG.md has no heading "## ${version}". Add that section.`);
  return `${withoutLocalLinks(section.replace(/.*/, "")).trim()}\n`;
}

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { describeThrown, type Reply } from "./requests.ts";

/** The limits on the issues that a caller is told of. They keep the reply below `MAX_BYTES`. */
const ISSUES_MAX = 100;
const ISSUES_CHARACTERS_MAX = 64 * 1024;

export const TOO_LARGE_ARGUMENT: Reply = invalid([
  { message: "The schema's output is larger than 1 MiB when serialized." },
]).reply;

/** Returns the verdict for an invalid argument. Of each issue, it has the fields that Standard Schema defines. */
export function invalid(issues: readonly StandardSchemaV1.Issue[]): { readonly reply: Reply } {
  const keyOf = (segment: PropertyKey | StandardSchemaV1.PathSegment) => {
    const key = typeof segment === "object" ? segment.key : segment;
    return typeof key === "number" ? key : describeThrown(String(key)).message;
  };
  const texts: string[] = [];
  let characters = 0;
  for (const issue of issues) {
    const { message } = describeThrown(issue.message);
    const text = JSON.stringify({ message, path: issue.path && Array.from(issue.path, keyOf) });
    characters += text.length;
    if (characters <= ISSUES_CHARACTERS_MAX) texts.push(text);
    else if (texts.length === 0) texts.push(JSON.stringify({ message }));
    if (characters > ISSUES_CHARACTERS_MAX || texts.length === ISSUES_MAX) break;
  }
  return { reply: { kind: "invalid", text: `[${texts.join(",")}]` } };
}

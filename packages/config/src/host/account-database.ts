import { readFileSync } from "node:fs";
import type { AccountLookup } from "../parser/accounts.ts";

/**
 * Users and groups of the local files (Node has no getpwnam; other name services are not asked). The files are read
 * when a name is first asked for; one that cannot be read counts as empty.
 */
export function localAccounts(): AccountLookup {
  const users = lazily(() => readNames("/etc/passwd"));
  const groups = lazily(() => readNames("/etc/group"));
  return {
    userId: (name) => users().get(name) ?? null,
    groupId: (name) => groups().get(name) ?? null,
  };
}

function lazily<T>(make: () => T): () => T {
  let made: T | undefined;
  return () => {
    made ??= make();
    return made;
  };
}

/** Both files are lines of `NAME:PASSWORD:ID:…`; if a name appears twice, the first entry wins. */
function readNames(file: string): ReadonlyMap<string, number> {
  const names = new Map<string, number>();
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch {
    // The error is ignored, because the caller reports the user or group as unknown.
    return names;
  }
  for (const line of text.split("\n")) {
    const [name = "", _password, id = ""] = line.split(":");
    if (/^[0-9]{1,10}$/.test(id) && !names.has(name)) names.set(name, Number(id));
  }
  return names;
}

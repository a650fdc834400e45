import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { strerror } from "@corosync/support";
import { readBounded } from "@corosync/support/system";
import { LineError } from "../config-error.ts";
import type { AccountLookup } from "../parser/accounts.ts";
import { type ConfigurationFiles, parseWithErrors } from "../parser/parse-configuration.ts";

type Database = "passwd" | "group";
/** An id, null for an unknown name, or why the lookup has failed. */
type Answer = number | null | LineError;
type Names = Readonly<Record<Database, Set<string>>>;

const TIMEOUT_MS = 30_000;
/** The entry of a group lists all its members. */
const MAX_ENTRY_BYTES = 16 * 1024 * 1024;
const EXIT_NOT_FOUND = 2;
/** getent would take these for an option or an id. */
const NOT_A_NAME = /^\s*(-|\+?[0-9]*$)/;

/**
 * Looks up in advance the users and groups that the files name, in the host's name service. Node has no getpwnam, so
 * getent(1) asks, which also keeps a slow directory from blocking this process.
 * @param maxErrors the number of errors at which the caller's parser stops
 * @returns a promise only if there are names. If a lookup has failed, asking for that name throws a LineError.
 */
export function hostAccounts(
  files: ConfigurationFiles,
  { maxErrors = 1 } = {},
): AccountLookup | Promise<AccountLookup> {
  const names = namesInFiles(files, maxErrors);
  return names.passwd.size + names.group.size === 0 ? accountLookup(() => null) : lookUp(names);
}

/** Parses the files only to collect the names that the parser asks for. */
function namesInFiles(files: ConfigurationFiles, maxErrors: number): Names {
  const names: Names = { passwd: new Set(), group: new Set() };
  const collector = accountLookup((database, name) => {
    names[database].add(name);
    // Any id lets the parser continue.
    return 0;
  });
  // The caller's parser reports the errors.
  parseWithErrors(files, collector, maxErrors);
  return names;
}

function accountLookup(idOf: (database: Database, name: string) => number | null): AccountLookup {
  return { userId: (name) => idOf("passwd", name), groupId: (name) => idOf("group", name) };
}

/** Runs one process at a time, and all within one timeout. */
async function lookUp(names: Names): Promise<AccountLookup> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const answers = { passwd: new Map<string, Answer>(), group: new Map<string, Answer>() };
  for (const database of ["passwd", "group"] as const) {
    for (const name of names[database]) answers[database].set(name, await getent(database, name, signal));
  }
  return accountLookup((database, name) => {
    const answer = answers[database].get(name) ?? null;
    if (answer instanceof LineError) throw answer;
    return answer;
  });
}

async function getent(database: Database, name: string, signal: AbortSignal): Promise<Answer> {
  if (NOT_A_NAME.test(name)) return null;
  try {
    signal.throwIfAborted();
    const { stdout } = await promisify(execFile)("getent", [database, name], {
      signal,
      maxBuffer: MAX_ENTRY_BYTES,
    });
    return idInEntry(stdout);
  } catch (error) {
    const { code } = error as { code?: unknown };
    if (code === EXIT_NOT_FOUND) return null;
    // A container image may lack getent. A name that is not in the file may still exist, so it is not called unknown.
    const entries =
      code === "ENOENT" ? await readBounded(`/etc/${database}`, MAX_ENTRY_BYTES).then(String, () => "") : "";
    const entry = entries.split("\n").find((line) => line.split(":")[0] === name);
    if (entry !== undefined) return idInEntry(entry);
    const reason = signal.aborted ? `no answer within ${TIMEOUT_MS / 1000} s` : strerror(error).trim();
    return new LineError(
      "unknown-account",
      `Can't look up the name with "getent ${database}": ${reason}. Check the name service, or use a numeric id.`,
      { key: database === "passwd" ? "uidgid.uid" : "uidgid.gid", value: name },
    );
  }
}

/** Entries of both kinds begin with `NAME:PASSWORD:ID`. */
function idInEntry(entry: string): number | null {
  const id = /^[^:]*:[^:]*:([0-9]+)/.exec(entry)?.[1];
  return id === undefined ? null : Number(id);
}

import { checkArgument, STRING } from "@corosync/support";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { parseConfiguration } from "./parse-configuration.ts";

/**
 * Parses the text of a corosync.conf into typed keys, without defaults. It reads and creates no files and resolves no
 * names, so users and groups that `uidgid` gives by name are left out.
 * @throws ConfigError for the first line with a syntax error or an invalid value
 */
export function parseConfig(text: string): ReadonlyConfigMap {
  checkArgument("text", text, STRING);
  const main = { path: "corosync.conf", content: new TextEncoder().encode(text) };
  return parseConfiguration({ main, uidgid: [] }, { userId: () => null, groupId: () => null }, (error) => {
    if (error.code !== "unknown-account") throw error;
  });
}

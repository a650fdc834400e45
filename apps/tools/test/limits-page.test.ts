import { readFileSync } from "node:fs";
import { maxHeaderSize } from "node:http";
import { ROLLOUT_FILE_BYTES_MAX } from "@corosync/cfg/internal";
import { MAX_AUTHKEY_BYTES } from "@corosync/crypto/internal";
import { MAX_VALUE_BYTES } from "@corosync/icmap/internal";
import { MAX_CONFIG_FILE_BYTES, MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { expect, it } from "vitest";
import { ARGUMENT_BYTES_MAX } from "../src/service/call-argument.ts";

const PAGE = readFileSync(new URL("../../../docs/administrators/limits.md", import.meta.url), "utf8");

it.each([
  ["corosync.conf, and", MAX_CONFIG_FILE_BYTES],
  ["A corosync.conf that", ROLLOUT_FILE_BYTES_MAX],
  ["The key file", MAX_AUTHKEY_BYTES],
  ["Other small files", MAX_SMALL_FILE_BYTES],
  ["The file of `corosync-cmapctl -p`", MAX_CONFIG_FILE_BYTES],
  ["The argument of `corosync-service call`", ARGUMENT_BYTES_MAX],
  ["The header", maxHeaderSize],
  ["A value of the configuration map", MAX_VALUE_BYTES],
])("the manual gives the real limit in the row %j", (start, bytes) => {
  const row = PAGE.split("\n").find((line) => line.startsWith(`| ${start}`));
  expect(row).toContain(bytes < 2 ** 20 ? `| ${bytes / 2 ** 10} KiB |` : `| ${bytes / 2 ** 20} MiB |`);
});

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createMemoryNetwork } from "@corosync/totem";
import { pino } from "pino";
import { onTestFinished } from "vitest";
import { type OpenClusterOptions, openCluster } from "../src/index.ts";

/** It is removed after the test. */
export function temporaryDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), "embedded-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

/** For tests that open their nodes one by one, with different options; others use `openTestCluster`. */
export function memoryRing(count: number) {
  const errors: string[] = [];
  const options = {
    members: Array.from({ length: count }, (_, i) => ({ nodeId: i + 1, addresses: [`127.0.0.${i + 1}`] })),
    transport: createMemoryNetwork().transport,
    ringIdDirectory: temporaryDirectory(),
  };
  const logger = pino({ level: "error" }, { write: (line) => errors.push(JSON.parse(line).msg) });
  /** The node is closed after the test, and what it logs as an error goes to `errors`. */
  const open = async (nodeId: number, changes: Partial<OpenClusterOptions> = {}) => {
    const cluster = await openCluster({ ...options, nodeId, logger, ...changes });
    onTestFinished(() => cluster.close());
    return cluster;
  };
  return { options, errors, open };
}

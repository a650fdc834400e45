import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";

const guide = readFileSync(new URL("../../../docs/administrators/quorum-device.md", import.meta.url), "utf8");
const command = /exec_ping: (.*) \S+$/m.exec(guide)![1]!;

/** Runs the guide's command in a new network namespace that loses every `period`th answer, and returns its exit status. */
async function statusWithLoss(period: number): Promise<number> {
  const rule = `icmp type echo-reply numgen inc mod ${period} == 1 drop`;
  const table = `table ip t { chain c { type filter hook input priority 0; ${rule}; }; }`;
  const script = `ip link set lo up && nft "$1" && { ${command} 127.0.0.1 >/dev/null; echo $?; }`;
  return Number((await promisify(execFile)("unshare", ["--net", "sh", "-c", script, "sh", table])).stdout);
}

describe.concurrent("the guide's heuristic for a quorum device", () => {
  it("passes on a path that loses every 25th ping", async () => {
    expect(await statusWithLoss(25)).toBe(0);
  });

  it("fails on a path that loses every fifth ping", async () => {
    expect(await statusWithLoss(5)).toBe(1);
  });
});

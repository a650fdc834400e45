import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";

const PROGRAM = join(import.meta.dirname, "thread-program.mjs");

async function freeUdpPort(): Promise<number> {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const { port } = socket.address();
  socket.close();
  return port;
}

/** Runs the scenario in a program that must exit by itself, and returns its output. */
async function play(scenario: string): Promise<unknown> {
  const directory = mkdtempSync(join(tmpdir(), "embedded-"));
  try {
    const args = [PROGRAM, scenario, directory, `${await freeUdpPort()}`, `${await freeUdpPort()}`];
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 50_000 });
    return JSON.parse(stdout);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

describe("a node in a thread of its own", () => {
  it("is the default with self and peers, logs, and survives a program that computes for 10 s", async () => {
    expect(await play("peers")).toEqual({ ready: true, rings: 0, logs: true });
  });

  it("reports why it cannot start, and ends when the signal aborts", async () => {
    expect(await play("aborted")).toMatchObject([
      { code: "ENOENT", message: expect.stringMatching(/^stateDirectory: .* does not exist/) },
      { name: "TimeoutError" },
    ]);
  });

  it("is lost like a daemon when its thread fails", async () => {
    expect(await play("fails")).toMatchObject([
      { code: "CS_ERR_LIBRARY" },
      { name: "ClusterWarning", message: expect.stringMatching(/^The thread of this node has failed: ./) },
      { code: "CS_ERR_LIBRARY" },
    ]);
  });
});

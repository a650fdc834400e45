import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { endRuns, run, shell } from "./sam-run.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-sam-"));
});
afterEach(async () => {
  await endRuns();
  rmSync(folder, { recursive: true });
});

describe("the checks of corosync-sam", () => {
  it("exec: passes if the command succeeds, and leaves no process behind if it fails or hangs", async () => {
    writeFileSync(join(folder, "well"), "");
    const tool = run("-p", "quit", "-c", `exec:test -e ${folder}/well`, ...shell("exec sleep 60"));
    await tool.line(/running/);
    // biome-ignore lint/plugin: the program must survive two intervals of its supervisor
    await sleep(2_500);
    expect(tool.lines.some((line) => line.includes("missed"))).toBe(false);
    rmSync(join(folder, "well"));
    expect(await tool.ended).toBe(143);
    expect(tool.lines).toContain("corosync-sam: missed health check: SIGTERM");
    const mark = `sleep 61.${process.pid}`;
    expect(await run("-p", "quit", "-c", `exec:${mark} & ${mark}`, "sleep", "60").ended).toBe(143);
    await noProcess(mark);
  });

  it("http: a status from 200 to 399", async () => {
    let status = 204;
    const server = createHttpServer((_request, response) => {
      response.statusCode = status;
      response.end(status === 204 ? undefined : "unwell".repeat(100_000));
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const tool = run("-p", "quit", "-c", `http://127.0.0.1:${port}/health`, "sleep", "60");
    for (let request = 0; request < 6; request++) await once(server, "request");
    expect(tool.lines.some((line) => line.includes("missed"))).toBe(false);
    status = 500;
    expect(await tool.ended).toBe(143);
    server.close();
  });

  it("tcp: passes if a connection is accepted; a hung HTTP server or a closed port fails", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const silent = run("-p", "quit", "-c", `http://127.0.0.1:${port}/`, "sleep", "60");
    expect(await silent.ended).toBe(143);
    const tool = run("-p", "quit", "-c", `tcp:127.0.0.1:${port}`, "sleep", "60");
    for (let connection = 0; connection < 6; connection++) await once(server, "connection");
    expect(tool.lines.some((line) => line.includes("missed"))).toBe(false);
    server.close();
    expect(await tool.ended).toBe(143);
  });

  it("several checks: all must pass", async () => {
    const tool = run("-p", "quit", "-c", "exec:true", "-c", "exec:false", "sleep", "60");
    expect(await tool.ended).toBe(143);
  });

  it("pipe: lines on the descriptor that COROSYNC_SAM_PIPE_FD names", async () => {
    const tool = run(
      "-p",
      "quit",
      "-c",
      "pipe",
      ...shell(
        'for i in 1 2 3 4 5 6; do echo "ok $i" >&$COROSYNC_SAM_PIPE_FD; sleep 0.2; done; exec sleep 60',
      ),
    );
    const startedAt = performance.now();
    expect(await tool.ended).toBe(143);
    expect(performance.now() - startedAt).toBeGreaterThan(2_100);
  });

  it("sam: the program reports its own health through @corosync/sam", async () => {
    const sam = new URL("../../../packages/sam/dist/index.js", import.meta.url).href;
    const program = join(folder, "program.mjs");
    writeFileSync(
      program,
      `import { appendFileSync } from "node:fs"; import { sam } from "${sam}";
       await sam.initialize({ intervalMs: 0, recovery: "quit" });
       const { instanceId } = await sam.register();
       appendFileSync("${folder}/starts", instanceId + " " + new TextDecoder().decode(await sam.dataRestore()) + "\\n");
       await sam.dataStore(new TextEncoder().encode("kept"));
       await sam.start(); if (instanceId === 2) { await sam.stop(); process.exit(6); } for (;;);`,
    );
    expect(await run("-c", "sam", process.execPath, program).ended).toBe(6);
    expect(readFileSync(join(folder, "starts"), "utf8")).toBe("1 \n2 kept\n");
  });

  it("give a program --start-timeout for its first sign of health", async () => {
    const late = shell(`sleep 3; : > ${folder}/well; exec sleep 60`);
    const check = ["-c", `exec:test -e ${folder}/well`];
    const slow = run("-p", "quit", "-s", "30000", ...check, ...late);
    await slow.line(/running/);
    await waitFor(() => readdirSync(folder).includes("well"));
    // biome-ignore lint/plugin: the program must survive an interval of its supervisor
    await sleep(1_500);
    expect(slow.lines.some((line) => line.includes("missed"))).toBe(false);
    await slow.terminate();
    rmSync(join(folder, "well"));
    expect(await run("-p", "quit", ...check, ...late).ended).toBe(143);
  });
});

/** Resolves when no live process has the given text in its command line. */
function noProcess(text: string): Promise<void> {
  const line = text.replaceAll(" ", "\0");
  return waitFor(() =>
    readdirSync("/proc")
      .filter((name) => /^\d+$/.test(name))
      .every((pid) => {
        try {
          return !readFileSync(`/proc/${pid}/cmdline`, "utf8").startsWith(line);
        } catch {
          return true;
        }
      }),
  );
}

import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { LabProcess, waitFor } from "@corosync/lab-process";
import type { SamCluster } from "@corosync/sam/internal";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { endRuns, FAST, Run, run, shell } from "./sam-run.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-sam-"));
});
afterEach(async () => {
  await endRuns();
  rmSync(folder, { recursive: true });
});

/** Lines that a program has written to a file of the test. */
const written = (name: string) => readFileSync(join(folder, name), "utf8").trimEnd().split("\n");

describe("corosync-sam run", () => {
  it("restarts a program that ends, up to --max-restarts, and exits as the last did", async () => {
    const tool = run("-n", "2", ...shell(`echo up >> ${folder}/starts; exit 3`));
    expect(await tool.ended).toBe(3);
    expect(written("starts")).toEqual(["up", "up", "up"]);
    expect(tool.lines.map((line) => line.replace(/\d{2,}/, "N"))).toEqual([
      "corosync-sam: stopped",
      ...[1, 2].flatMap((instance) => [
        `corosync-sam: instance ${instance} is process N`,
        "corosync-sam: running",
        "corosync-sam: exited with 3",
        "corosync-sam: stopped",
        `corosync-sam: instance ${instance} failed (exited with 3); restarting in 0 ms`,
      ]),
      "corosync-sam: instance 3 is process N",
      "corosync-sam: running",
      "corosync-sam: exited with 3",
      "corosync-sam: instance 3 failed (exited with 3); giving up",
      "corosync-sam: failed",
    ]);
  });

  it("waits before a restart for --restart-delay", async () => {
    const startedAt = performance.now();
    expect(await new Run(["run", "-q", "-d", "300", "-n", "2", "false"]).ended).toBe(1);
    expect(performance.now() - startedAt).toBeGreaterThan(600);
  });

  it("accepts bundled short options", async () => {
    expect(
      await new Run([
        "run",
        "-qn",
        "1",
        "--restart-delay",
        "0",
        ...shell(`echo up >> ${folder}/starts; exit 3`),
      ]).ended,
    ).toBe(3);
    expect(written("starts")).toEqual(["up", "up"]);
  });

  it("does not restart under the policy quit; a signal gives 128 and its number", async () => {
    const tool = run("--policy", "quit", ...shell("kill -11 $$"));
    expect(await tool.ended).toBe(139);
    expect(tool.lines.at(-1)).toBe("corosync-sam: failed");
    const well = run("--policy=quit", "true");
    expect(await well.ended).toBe(0);
    expect(well.lines.at(-1)).toBe("corosync-sam: exited with 0");
  });

  it("never restarts a running program when there is no check", async () => {
    const tool = run("-p", "quit", "sleep", "3");
    expect(await tool.ended).toBe(0);
    expect(tool.lines.filter((line) => /signal|missed/.test(line))).toEqual([]);
  });

  it("passes arguments and options to COMMAND unchanged", async () => {
    expect(
      await run("-q", "-p", "quit", "sh", "-c", `echo "$0 $@" > ${folder}/args`, "-n", "--cmap", "--").ended,
    ).toBe(0);
    expect(written("args")).toEqual(["-n --cmap --"]);
  });

  it("does not pass on the descriptor of an outer supervisor", async () => {
    process.env["COROSYNC_SAM_PIPE_FD"] = "3";
    try {
      expect(await run("-q", "-p", "quit", ...shell('test -z "$COROSYNC_SAM_PIPE_FD"')).ended).toBe(0);
    } finally {
      delete process.env["COROSYNC_SAM_PIPE_FD"];
    }
  });

  it("exits with 0 when it is stopped during the restart delay, however the command exited", async () => {
    const tool = run("-d", "60000", "false");
    await tool.line(/stopped/, 2);
    await tool.terminate();
    expect(await tool.ended).toBe(0);
  });

  it("reports an invalid command line and exits with 125", async () => {
    const wrong: readonly [string[], string][] = [
      [[], "Usage: corosync-sam run "],
      [["start"], "unknown command 'start'"],
      [["run"], "missing required argument 'command'"],
      [["run", "--policy", "always", "true"], "'always' is invalid. Allowed choices are quit, restart"],
      [["run", "--policy", "constructor", "true"], "'constructor' is invalid"],
      [["run", "-i", "0", "true"], "'0' is invalid. The value must be an integer between 1 and 2147483647."],
      [["run", "-i", "1s", "true"], "'-i, --interval <ms>' argument '1s' is invalid"],
      [["run", "-n", "4294967296", "true"], "The value must be an integer between 0 and 2147483647."],
      [
        ["run", "--check", "ping", "true"],
        "unknown check 'ping'; expected exec:COMMAND, http://…, https://…, tcp:HOST:PORT, pipe or sam",
      ],
      [
        ["run", "--check", "tcp:host", "true"],
        "invalid check 'tcp:host'; expected tcp:HOST:PORT with a port from 1 to 65535",
      ],
      [
        ["run", "--check", "tcp:host:70000", "true"],
        "invalid check 'tcp:host:70000'; expected tcp:HOST:PORT with a port from 1 to 65535",
      ],
      [["run", "--check", "http://[", "true"], "'http://[' is not a valid URL"],
      [
        ["run", "--check", "pipe", "--check", "exec:true", "true"],
        "the checks 'sam' and 'pipe' cannot be combined with other checks",
      ],
      [["run", "--wrong", "true"], "unknown option '--wrong'"],
    ];
    for (const [args, reason] of wrong) {
      const tool = new Run(args);
      expect(await tool.ended).toBe(125);
      expect(tool.lines[0]).toContain(reason);
    }
  });

  it("prints its usage for -h, and exits with 126 or 127 if the command cannot be run", async () => {
    const help = new Run(["-h"]);
    expect([await help.ended, help.lines]).toEqual([0, []]);
    expect(help.stdout).toMatch(/^Usage: corosync-sam run /);
    const missing = run("-q", "./no-such-program");
    expect(await missing.ended).toBe(127);
    expect(missing.lines).toEqual(["corosync-sam: ./no-such-program: No such file or directory"]);
    const loud = run("./no-such-program");
    expect(await loud.ended).toBe(127);
    expect(loud.lines.at(-1)).toBe("corosync-sam: ./no-such-program: No such file or directory");
    const barred = run("-q", folder);
    expect(await barred.ended).toBe(126);
    expect(barred.lines).toEqual([`corosync-sam: ${folder}: Permission denied`]);
  });

  it("forwards a termination request, and sends SIGKILL if it is ignored", async () => {
    const tool = run(
      "-k",
      "200",
      ...shell(`trap '' TERM; : > ${folder}/trapped; while :; do sleep 0.05; done`),
    );
    await waitFor(() => readdirSync(folder).includes("trapped"));
    await tool.terminate();
    expect(await tool.ended).toBe(137);
    expect(tool.lines.slice(-3)).toEqual([
      "corosync-sam: shutdown: SIGTERM",
      "corosync-sam: warning ignored: SIGKILL",
      "corosync-sam: ended by SIGKILL",
    ]);
  });
});

describe("corosync-sam as a process", () => {
  const MAIN = fileURLToPath(new URL("../bin/corosync-sam.cjs", import.meta.url));

  it("keeps supervising when its output is closed", async () => {
    const args = [MAIN, "run", "-d", "0", "-n", "3", ...shell(`echo up >> ${folder}/starts; exit 4`)];
    const tool = new LabProcess([process.execPath, ...args], { stdio: ["ignore", "pipe", "pipe"] });
    tool.child.stdout!.destroy();
    tool.child.stderr!.destroy();
    expect(await tool.exited).toEqual({ code: 4, signal: null });
    expect(written("starts")).toHaveLength(4);
  });

  it("ends on SIGTERM while it waits for a daemon that does not answer", async () => {
    const mute = createServer().listen(join(folder, "cmap"));
    const connected = once(mute, "connection");
    const env = { ...process.env, COROSYNC_SOCKET_DIR: folder };
    const tool = new LabProcess([process.execPath, MAIN, "run", "-C", "true"], { stdio: "ignore", env });
    await connected;
    expect(await tool.kill("SIGTERM")).toEqual({ code: null, signal: "SIGTERM" });
    mute.close();
  });

  it("passes SIGTERM, SIGINT and SIGQUIT on to the program, and exits as that does", async () => {
    for (const [signal, name] of [
      ["SIGTERM", "TERM"],
      ["SIGINT", "INT"],
      ["SIGQUIT", "QUIT"],
    ] as const) {
      const script = `ulimit -c 0; trap 'exit 9' ${name}; : > ${folder}/${name}; while :; do sleep 0.05; done`;
      const tool = new LabProcess([process.execPath, MAIN, "run", "-q", ...shell(script)], {
        stdio: "ignore",
      });
      await waitFor(() => readdirSync(folder).includes(name));
      expect(await tool.kill(signal)).toEqual({ code: 9, signal: null });
    }
  });
});

describe("corosync-sam and the cluster", () => {
  it("shows its state in cmap, and does not start the program without quorum", async () => {
    const { cluster, keys, states, setQuorum } = fakeCluster(false);
    const tool = new Run(["run", ...FAST, "-C", "-p", "quorum-restart", "sleep", "60"], cluster);
    await tool.line(/waiting for quorum/);
    expect((await tool.supervisor).pid).toBeUndefined();
    setQuorum(true);
    await tool.line(/running/);
    await waitFor(() => keys.size === 4);
    expect(Object.fromEntries([...keys].map(([key, value]) => [key.split(".").at(-1), value]))).toEqual({
      recovery: "restart",
      poll_period: 1200n,
      state: "running",
      last_updated: expect.any(BigInt),
    });
    setQuorum(false);
    await tool.line(/waiting for quorum/, 2);
    setQuorum(true);
    await tool.line(/running/, 2);
    await tool.terminate();
    expect(await tool.ended).toBe(143);
    expect(states).toEqual([
      "stopped",
      "waiting for quorum",
      "running",
      "stopped",
      "waiting for quorum",
      "running",
    ]);
    expect(keys.size).toBe(0);
  });

  it("leaves the state 'failed' in cmap", async () => {
    const { cluster, keys } = fakeCluster(true);
    expect(await new Run(["run", ...FAST, "-q", "-C", "-n", "0", "false"], cluster).ended).toBe(1);
    expect([...keys.values()]).toContain("failed");
  });

  it("exits with 125 when there is no daemon", async () => {
    const none = { watchQuorum: refuse, openMap: refuse };
    for (const args of [["-C"], ["-p", "quorum-quit"]]) {
      const tool = new Run(["run", ...args, "true"], none);
      expect(await tool.ended).toBe(125);
      expect(tool.lines).toEqual(["corosync-sam: cannot connect to the daemon: connect: CS_ERR_LIBRARY"]);
    }
  });
});

async function refuse(): Promise<never> {
  const { CsError } = await import("@corosync/client");
  throw new CsError("CS_ERR_LIBRARY", "connect");
}

function fakeCluster(quorate: boolean) {
  const keys = new Map<string, string | bigint>();
  const states: string[] = [];
  let listener: (quorate: boolean) => void = () => {};
  const end = async () => {};
  const cluster: SamCluster = {
    watchQuorum: async (changed) => {
      listener = changed;
      changed(quorate);
      return end;
    },
    openMap: async (changed) => {
      changed({
        set: async (key, { value }) => {
          keys.set(key, value);
          if (key.endsWith(".state")) states.push(String(value));
        },
        delete: async (key) => void keys.delete(key),
      });
      return end;
    },
  };
  return { cluster, keys, states, setQuorum: (value: boolean) => listener(value) };
}

import { spawn } from "node:child_process";
import type { IncomingMessage } from "node:http";
import { connect } from "node:net";
import type { HealthProbe } from "@corosync/sam";
import { whenAborted } from "@corosync/support";

/** How a program's health is judged: by its own SAM health checks, by the lines it writes, or by external probes. */
export type ProgramHealth =
  | { readonly kind: "sam" }
  | { readonly kind: "lines" }
  | { readonly kind: "probes"; readonly probe: HealthProbe | null };

/** An invalid `--check` or other command-line argument. */
export class CheckError extends Error {
  override readonly name = "CheckError";
}

/**
 * Parses the `--check` arguments of a command line.
 * @throws CheckError for an invalid check, and for checks that exclude each other
 */
export function readChecks(checks: readonly string[]): ProgramHealth {
  if (checks.length === 1 && checks[0] === "sam") return { kind: "sam" };
  if (checks.length === 1 && checks[0] === "pipe") return { kind: "lines" };
  if (checks.includes("sam") || checks.includes("pipe"))
    throw new CheckError("the checks 'sam' and 'pipe' cannot be combined with other checks");
  const probes = checks.map(readProbe);
  if (probes.length === 0) return { kind: "probes", probe: null };
  return {
    kind: "probes",
    probe: async (signal) => (await Promise.all(probes.map((probe) => probe(signal)))).every(Boolean),
  };
}

function readProbe(check: string): HealthProbe {
  if (/^https?:\/\//.test(check)) return httpProbe(check);
  if (check.startsWith("tcp:")) return tcpProbe(check);
  const command = /^exec:(.+)$/s.exec(check)?.[1];
  if (command !== undefined) return execProbe(command);
  throw new CheckError(
    `unknown check '${check}'; expected exec:COMMAND, http://…, https://…, tcp:HOST:PORT, pipe or sam`,
  );
}

/** Returns a probe that passes if the server answers with a status from 200 to 399. */
function httpProbe(check: string): HealthProbe {
  if (!URL.canParse(check)) throw new CheckError(`'${check}' is not a valid URL`);
  const url = new URL(check);
  return async (signal) => {
    // Import these modules lazily: most programs have no HTTP check, and loading them would delay the start.
    const { get } = await (url.protocol === "https:" ? import("node:https") : import("node:http"));
    return new Promise((resolve) => {
      const done = (response: IncomingMessage | null) => {
        const status = response?.statusCode ?? 0;
        response?.destroy();
        resolve(status >= 200 && status < 400);
      };
      // Use a new connection each time, because being able to connect is part of the check.
      get(url, { signal, agent: false }, done).on("error", () => done(null));
    });
  };
}

/** Returns a probe that passes if a connection can be made. */
function tcpProbe(check: string): HealthProbe {
  const [, host = "", port = ""] = /^tcp:(.+):(\d{1,5})$/.exec(check) ?? [];
  if (host === "" || Number(port) < 1 || Number(port) > 65_535)
    throw new CheckError(`invalid check '${check}'; expected tcp:HOST:PORT with a port from 1 to 65535`);
  return (signal) =>
    new Promise((resolve) => {
      const socket = connect({ host: host.replace(/^\[(.*)\]$/, "$1"), port: Number(port), signal });
      const done = (healthy: boolean) => {
        socket.destroy();
        resolve(healthy);
      };
      socket.once("connect", () => done(true)).once("error", () => done(false));
    });
}

/** Returns a probe that passes if a command exits with 0. On timeout, the command's process group is killed. */
function execProbe(command: string): HealthProbe {
  return (signal) =>
    new Promise((resolve) => {
      const child = spawn("/bin/sh", ["-c", command], { stdio: "ignore", detached: true });
      const forget = whenAborted(signal, () => {
        if (child.pid !== undefined && child.exitCode === null) killGroup(child.pid);
      });
      const done = (healthy: boolean) => {
        forget();
        resolve(healthy);
      };
      child.once("exit", (code) => done(code === 0)).once("error", () => done(false));
    });
}

function killGroup(leader: number): void {
  try {
    process.kill(-leader, "SIGKILL");
  } catch {
    // The process group has just exited.
  }
}

import { chmodSync, chownSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { describe, expect, it, type TestContext } from "vitest";

const DAEMON = join(import.meta.dirname, "../../corosync/bin/corosync.js");
const DOCTOR = join(import.meta.dirname, "../bin/corosync-doctor.cjs");
const NOBODY = 65_534;

/** Starts a user's daemon in a network namespace of its own. `doctor` runs root's doctor there. */
async function startDaemon({ onTestFinished }: TestContext, uid: number, sockets: string) {
  const folder = mkdtempSync(join(tmpdir(), "doctor-user-"));
  chownSync(folder, uid, uid);
  const path = join(folder, "corosync.conf");
  writeFileSync(
    path,
    `totem {\nversion: 2\ncluster_name: one\nsecauth: on\nkey: ${"k".repeat(127)}\n}
nodelist {\nnode {\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\nlogging {\nto_syslog: no\n}
system {\nstate_dir: ${folder}\nsched_rr: no\n${sockets === "files" ? `ipc_socket_dir: ${folder}` : ""}\n}\n`,
  );
  chmodSync(path, 0o644);
  const daemon = new LabProcess([
    ...["unshare", "--net", "sh", "-ec", 'ip link set lo up; exec "$@"', "sh"],
    ...["setpriv", `--reuid=${uid}`, `--regid=${uid}`, "--clear-groups"],
    ...[process.execPath, DAEMON, "-f", "-c", path, "-l", join(folder, "pid")],
  ]);
  onTestFinished(async () => {
    await daemon.kill();
    rmSync(folder, { recursive: true });
  });
  await daemon.errors.waitForText("ready to provide service");
  const doctor = async (args: string[] = [], COROSYNC_SOCKET_DIR = sockets === "files" ? folder : "") => {
    const command = [
      "nsenter",
      "--net",
      `--target=${daemon.pid}`,
      process.execPath,
      DOCTOR,
      "--json",
      ...args,
    ];
    const run = new LabProcess(command, { env: { ...process.env, COROSYNC_SOCKET_DIR } });
    await run.exited;
    return JSON.parse(run.log.text);
  };
  return { path, doctor };
}

describe.concurrent("root's doctor", () => {
  it.for(["names", "files"])("reads the file of root's daemon, with socket %s", async (sockets, context) => {
    const { path, doctor } = await startDaemon(context, 0, sockets);
    expect(JSON.stringify((await doctor()).causes)).toContain(`chmod 600 ${path}`);
  });

  it.for(["names", "files"])("asks for that of another user's, with socket %s", async (sockets, context) => {
    const { path, doctor } = await startDaemon(context, NOBODY, sockets);
    const [asking, told] = await Promise.all([doctor(), doctor(["-c", path])]);
    expect(asking.evidence.file).toBeNull();
    expect(asking.unknown).toContainEqual(expect.stringContaining("name its file with -c"));
    expect(told.evidence.file.path).toBe(path);
  });

  it("ignores another user's process that is named corosync", async (context) => {
    const { doctor } = await startDaemon(context, NOBODY, "files");
    const { daemon, file } = (await doctor([], "")).evidence;
    expect([daemon.state, file.path]).toEqual(["absent", "/etc/corosync/corosync.conf"]);
  });
});

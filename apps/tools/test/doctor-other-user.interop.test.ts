import {
  chmodSync,
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  writeFileSync,
} from "node:fs";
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
    `totem {\nversion: 2\ncluster_name: one\nsecauth: on\nkey: ${"0123456789abcdef".repeat(8)}\n}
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
  const doctor = async (
    args: string[] = [],
    COROSYNC_SOCKET_DIR = sockets === "files" ? folder : "",
    COROSYNC_SERVER_UID = `${uid}`,
  ) => {
    const command = [
      "nsenter",
      "--net",
      `--target=${daemon.pid}`,
      process.execPath,
      DOCTOR,
      "--json",
      ...args,
    ];
    const run = new LabProcess(command, {
      env: { ...process.env, COROSYNC_SOCKET_DIR, COROSYNC_SERVER_UID },
    });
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
    const [asking, told, untold] = await Promise.all([
      doctor(),
      doctor(["-c", path]),
      doctor([], undefined, ""),
    ]);
    expect(JSON.stringify(untold.causes).includes(`COROSYNC_SERVER_UID=${NOBODY}`)).toBe(sockets === "names");
    expect(asking.evidence.file).toBeNull();
    expect(asking.unknown).toContainEqual(expect.stringContaining("specify the configuration file with -c"));
    expect(told.evidence.file.path).toBe(path);
  });

  it("ignores another user's process that is named corosync", async (context) => {
    const { doctor } = await startDaemon(context, NOBODY, "files");
    const { daemon, file } = (await doctor([], "")).evidence;
    expect([daemon.state, file.path]).toEqual(["absent", "/etc/corosync/corosync.conf"]);
  });
});

describe.concurrent("in a folder that another user has prepared", () => {
  /** `start` runs a command in the subfolder `own`, and `doctor` runs in the folder. Both have it first in their PATH. */
  function prepare({ onTestFinished }: TestContext) {
    const cwd = mkdtempSync(join(tmpdir(), "doctor-folder-"));
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    writeFileSync(join(cwd, "getent"), `#!/bin/sh\ntouch ${cwd}/used\n`, { mode: 0o755 });
    mkdirSync(join(cwd, "own/state"), { recursive: true });
    writeFileSync(join(cwd, "own/state/key"), "k".repeat(256));
    chmodSync(join(cwd, "own/state/key"), 0o644);
    writeFileSync(
      join(cwd, "own/corosync.conf"),
      `totem {\nversion: 2\ncluster_name: one\nsecauth: on\nkeyfile: key\n}\nuidgid {\nuid: nobody\n}
nodelist {\nnode {\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\nsystem {\nstate_dir: state\nsched_rr: no\n}
logging {\nto_syslog: no\nto_logfile: yes\nlogfile: state/log\n}\n`,
    );
    const env = { ...process.env, PATH: `:..:${process.env["PATH"]}` };
    const start = (...command: string[]) => {
      const shell = ["sh", "-ec", 'ip link set lo up; cd own; exec "$@"', "sh"];
      const started = new LabProcess(["unshare", "--net", ...shell, ...command], { cwd, env });
      onTestFinished(async () => void (await started.kill()));
      return started;
    };
    const doctor = async ({ pid }: LabProcess) => {
      const command = ["nsenter", "--net", `--target=${pid}`, process.execPath, DOCTOR, "--json"];
      const run = new LabProcess(command, { cwd, env });
      await run.exited;
      return JSON.parse(run.log.text);
    };
    return { cwd, start, doctor };
  }

  it("the daemon and the doctor run none of its programs, and the doctor uses the daemon's paths", async (context) => {
    const { cwd, start, doctor } = prepare(context);
    const daemon = start(process.execPath, DAEMON, "-f", "-c", "corosync.conf", "-l", join(cwd, "pid"));
    await daemon.errors.waitForText("ready to provide service");
    const { file } = (await doctor(daemon)).evidence;
    expect(existsSync(join(cwd, "used"))).toBe(false);
    expect(file.findings).not.toContainEqual(expect.objectContaining({ severity: "error" }));
    expect(file.keyWarning).toContain(join(cwd, "own/state/key"));
  });

  it("the doctor asks for the file if it cannot tell where the daemon was started", async (context) => {
    const { cwd, start, doctor } = prepare(context);
    const daemon = start(
      "env",
      "-uPWD",
      process.execPath,
      DAEMON,
      "-f",
      "-c",
      "corosync.conf",
      "-l",
      join(cwd, "pid"),
    );
    await daemon.errors.waitForText("ready to provide service");
    const { evidence, unknown } = await doctor(daemon);
    expect(evidence.file).toBeNull();
    expect(unknown).toContainEqual(expect.stringContaining("the configuration contains a relative path"));
  });

  it.for([
    { mode: 0o700, isTrusted: true },
    { mode: 0o4700, isTrusted: false },
  ])(
    "the doctor trusts root's process unless it is set-user-id: $isTrusted",
    async ({ mode, isTrusted }, context) => {
      const { cwd, start, doctor } = prepare(context);
      copyFileSync("/bin/cat", join(cwd, "corosync"));
      chmodSync(join(cwd, "corosync"), mode);
      const namesake = start(join(cwd, "corosync"), "corosync.conf", "-");
      await namesake.log.waitForText("totem");
      expect((await doctor(namesake)).evidence.daemon.state !== "absent").toBe(isTrusted);
    },
  );
});

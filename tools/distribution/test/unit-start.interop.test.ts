import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { buildDistribution } from "./build-distribution.ts";
import { unpackedProgram } from "./unpacked-program.ts";

/** Stands in for systemd as the receiver of a `Type=notify` unit's datagrams, and prints each as a line. */
const RECEIVER = `
use Socket;
socket(my $s, PF_UNIX, SOCK_DGRAM, 0) or die $!;
bind($s, sockaddr_un($ARGV[0] =~ s/^@/\\0/r)) or die $!;
$| = 1; print "bound\\n";
while (defined recv($s, my $m, 4096, 0)) { $m =~ s/\\n/ /g; print "$m\\n"; }
`;

let folder: string;
let unit: string;

function start(command: readonly string[], env: NodeJS.ProcessEnv = {}): LabProcess {
  return new LabProcess(command, { cwd: "/", env: { PATH: process.env["PATH"], ...env } });
}

beforeAll(async () => {
  const built = await buildDistribution(true);
  folder = built.folder;
  execFileSync("dpkg-deb", ["--extract", built.debianPackage!, join(folder, "system")]);
  unit = readFileSync(join(folder, "system/usr/lib/corosync-js/corosync.service"), "utf8");
});

afterAll(() => {
  rmSync(folder, { recursive: true, force: true });
});

describe("the unit's command, started as systemd does", () => {
  it.each([
    ["a path", ""],
    ["an abstract name", "@"],
  ])(
    "reports readiness to %s once its ring is formed and the lock service is loaded, and exits with 0 on SIGTERM",
    async (_kind, prefix) => {
      const [, command] = /^ExecStart=(.*)$/m.exec(unit)!;
      expect(unit).toMatch(/^Type=notify$/m);
      expect(unit).toMatch(/^NotifyAccess=all$/m);
      const state = mkdtempSync(join(folder, "state"));
      const configuration = join(folder, "corosync.conf");
      writeFileSync(
        configuration,
        `totem {\n version: 2\n transport: udpu\n interface {\n  mcastport: 45505\n }\n}
nodelist {\n node {\n  nodeid: 1\n  ring0_addr: 127.0.0.1\n }\n}
logging {\n to_syslog: no\n}
system {\n ipc_socket_dir: ${folder}\n}
service {\n name: @corosync/lock\n}\n`,
      );
      const socket = prefix + join(folder, "notify");
      await using receiver = start(["perl", "-e", RECEIVER, socket]);
      expect(await receiver.waitForLog(/^/)).toBe("bound");

      const options = `-c ${configuration} -l ${join(folder, "corosync.pid")}`;
      const args = command!.replace("$COROSYNC_OPTIONS", options).split(" ");
      await using daemon = start([...unpackedProgram(join(folder, "system"), args[0]!), ...args.slice(1)], {
        // The daemon must not use systemd-notify, whose message RHEL 8's systemd can miss.
        PATH: state,
        NOTIFY_SOCKET: socket,
        STATE_DIRECTORY: state,
      });
      const first = await Promise.race([receiver.waitForLog(/^/, { from: 1 }), daemon.exited]);
      expect(first).toContain("READY=1");
      expect(readdirSync(state)).toContain("ringid_1");
      expect(await daemon.kill("SIGTERM")).toEqual({ code: 0, signal: null });
    },
  );
});

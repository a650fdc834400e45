import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { DaemonProcess, READY, Sandbox } from "./daemon-process.ts";

let sandbox: Sandbox;
const daemons: DaemonProcess[] = [];
beforeEach(() => {
  sandbox = new Sandbox();
});
afterEach(async () => {
  for (const daemon of daemons.splice(0)) {
    await daemon.kill("SIGKILL");
  }
  sandbox.remove();
});

function start(): DaemonProcess {
  const daemon = new DaemonProcess(["-f", ...sandbox.args]);
  daemons.push(daemon);
  return daemon;
}

/** A service that reports its own messages when the ring delivers them. */
const ECHO = `
export const service = {
  createEngine(settings) {
    let host;
    const header = { id: 0, size: 8 };
    return {
      id: 40, name: "my_echo", description: "echo service", subsystem: "ECHO", ipcName: "echo",
      unloadPriority: 0, requests: [], sync: null,
      messages: [(nodeId) => host.log("notice", "heard node " + nodeId + ", " + settings.get("word"))],
      start(given) { host = given; },
      synchronized() {
        const bytes = new Uint8Array(16);
        const view = new DataView(bytes.buffer);
        host.multicast(0, {
          bytes, view, offset: 0, length: 16,
          setI32: (at, value) => view.setInt32(at, value, true),
          subarray: () => bytes, copy: () => bytes.slice(),
        });
      },
    };
  },
};
`;

describe("a service section", () => {
  it("loads a service that multicasts on the ring, and unloads it at shutdown", async () => {
    const file = join(sandbox.path, "echo.mjs");
    writeFileSync(file, ECHO);
    sandbox.configure({ logging: "to_stderr: yes", more: `service {\nname: ${file}\nword: hello\n}` });
    const daemon = start();
    await daemon.logged(READY);
    await daemon.logged("notice  [ECHO  ] heard node 1, hello");
    daemon.signal("SIGTERM");
    const { code, stderr } = await daemon.outcome;
    expect(code).toBe(0);
    expect(stderr).toContain("notice  [SERV  ] Service started: echo service [40]\n");
    expect(stderr).toContain("Service started: watchdog (wd)");
    expect(stderr).toContain("notice  [SERV  ] Service stopped: echo service\n");
  });

  it("is imported by no process in which SIGUSR1 would start the debugger", async () => {
    const file = join(sandbox.path, "echo.mjs");
    writeFileSync(
      file,
      `${ECHO}\nif (process.listenerCount("SIGUSR1") === 0) throw new Error("no listener");`,
    );
    sandbox.configure({ logging: "to_stderr: yes", more: `service {\nname: ${file}\n}` });
    await start().logged(READY);
  });

  it("finds the service's file after the cluster has got a uuid", async () => {
    const file = join(sandbox.path, "echo.mjs");
    const logsStorage =
      'host = given; host.log("notice", host.storage.fileName + " has " + host.storage.load())';
    writeFileSync(file, ECHO.replace("host = given", logsStorage));
    writeFileSync(join(sandbox.stateDirectory, "service_my_echo_1@sandbox"), "its data");
    const totem = "transport: udpu\ncluster_uuid: 0f";
    sandbox.configure({ totem, logging: "to_stderr: yes", more: `service {\nname: ${file}\n}` });
    await start().logged("service_my_echo_1@0f has its data");
  });

  it("whose state is not saved makes the daemon exit with 23", async () => {
    const file = join(sandbox.path, "echo.mjs");
    writeFileSync(
      file,
      ECHO.replace("start(given)", 'prepareStop: () => Promise.reject(new Error("ENOSPC")), $&'),
    );
    sandbox.configure({ logging: "to_stderr: yes", more: `service {\nname: ${file}\n}` });
    const daemon = start();
    await daemon.logged(READY);
    daemon.signal("SIGTERM");
    const { code, stderr } = await daemon.outcome;
    expect(code).toBe(23);
    expect(stderr).toContain("Service stopped: echo service");
    expect(stderr).toContain("The state of the service my_echo was not saved on this node: ENOSPC");
  });

  it("whose service does not start ends the daemon before it opens the watchdog", async () => {
    const [file, device] = [join(sandbox.path, "echo.mjs"), join(sandbox.path, "watchdog")];
    writeFileSync(file, ECHO.replace("host = given", 'throw new Error("EIO")'));
    writeFileSync(device, "");
    const more = `service {\nname: ${file}\n}\nresources {\nwatchdog_device: ${device}\n}`;
    sandbox.configure({ logging: "to_stderr: yes", more });
    const { code, stderr } = await start().outcome;
    expect(code).toBe(20);
    expect(stderr).toContain("Cannot start the service my_echo: EIO");
    expect(stderr).not.toContain("[WD ");
  });

  it("does not block shutdown while it loads", async () => {
    const file = join(sandbox.path, "waits.mjs");
    writeFileSync(
      file,
      'console.error("waits");\nsetInterval(() => {}, 1000);\nawait new Promise(() => {});\n',
    );
    sandbox.configure({ logging: "to_stderr: yes", more: `service {\nname: ${file}\n}` });
    const daemon = start();
    await daemon.logged("waits");
    daemon.signal("SIGTERM");
    const { code, stderr } = await daemon.outcome;
    expect(code).toBe(0);
    expect(stderr).toContain("Corosync Cluster Engine exiting normally");
  });

  it("for a missing package fails the start with 20, and names its line", async () => {
    sandbox.configure({ logging: "to_stderr: yes", more: "service {\nname: @nobody/nothing\n}" });
    const { code, stderr } = await start().outcome;
    expect(code).toBe(20);
    expect(stderr).toMatch(
      /error {3}\[SERV {2}\] Cannot start the service @nobody\/nothing: \/.*corosync\.conf:\d+: \/usr\/local\/lib\/node_modules\/@nobody\/nothing does not exist\. .*\n/,
    );
  });

  it("of corosync 1.x is skipped with a warning", async () => {
    sandbox.configure({ logging: "to_stderr: yes", more: "service {\nname: pacemaker\nver: 1\n}" });
    const daemon = start();
    await daemon.logged(READY);
    await daemon.logged("service.name (");
    daemon.signal("SIGTERM");
    expect((await daemon.outcome).code).toBe(0);
  });
});

describe("resources", () => {
  /** Configures a file as the watchdog, and a limit for the memory in percent. @returns the file's path */
  function watchMemory(max: number): string {
    const device = join(sandbox.path, "watchdog");
    writeFileSync(device, "");
    const own = `memory_used {\nmax: ${max}\npoll_period: 1000\nrecovery: watchdog\n}`;
    const more = `resources {\nwatchdog_device: ${device}\nwatchdog_timeout: 2\nsystem {\n${own}\n}\n}`;
    sandbox.configure({ logging: "to_stderr: yes", more });
    return device;
  }

  it("do not trigger the watchdog while they are healthy", async () => {
    const device = watchMemory(100);
    const well = start();
    await well.logged(READY);
    await waitFor(() => expect(readFileSync(device, "latin1")).toMatch(/^\0+$/));
    await well.kill("SIGTERM");
    // The final "V" tells the kernel that the watchdog was closed on purpose.
    expect(readFileSync(device, "latin1")).toMatch(/^\0+V$/);
  });

  it("trigger the watchdog when one has failed", async () => {
    watchMemory(0);
    await start().logged("A resource has failed, so the watchdog is left to expire");
  });

  it("are watched, and the log shows the same steps as in C", async () => {
    const more = `resources {
watchdog_timeout: 7
system {
memory_used {
max: 0
recovery: none
}
load_15min {
max: 1000000
recovery: foo
}
}
}`;
    const logging = "to_stderr: yes\nlogger_subsys {\nsubsys: WD\ndebug: on\n}";
    sandbox.configure({ logging, more });
    const daemon = start();
    await daemon.logged(READY);
    daemon.signal("SIGTERM");
    const { stderr } = await daemon.outcome;
    const lines = stderr.split("\n").filter((line) => /\[(MON|WD) |Service started/.test(line));
    const loaded = (what: string) => `notice  [SERV  ] Service started: ${what}`;
    expect(lines.slice(lines.indexOf(loaded("load test (pload) [4]")), -1)).toEqual([
      loaded("load test (pload) [4]"),
      'info    [MON   ] Resource memory_used changed from state "stopped" to "running" after the event "config_changed"',
      'info    [MON   ] Resource memory_used changed from state "running" to "failed" after the event "failure"',
      'info    [MON   ] Resource load_15min changed from state "stopped" to "running" after the event "config_changed"',
      loaded("resource monitor (mon) [6]"),
      "debug   [WD    ] The watchdog expires after 7 s",
      "debug   [WD    ] The watchdog is tickled every 3500 ms",
      "warning [WD    ] No watchdog is used: resources.watchdog_device is not set",
      'info    [WD    ] Resource load_15min changed from state "stopped" to "running" after the event "config_changed"',
      'info    [WD    ] Resource memory_used changed from state "stopped" to "running" after the event "config_changed"',
      loaded("watchdog (wd) [7]"),
    ]);
  });
});

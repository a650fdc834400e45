import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { install } from "./apt.ts";
import { buildDistribution } from "./build-distribution.ts";
import { MachineCopy } from "./machine-copy.ts";

let debianPackage: string;
/** The package of Debian's corosync. */
let original: string;

beforeAll(async () => {
  const { folder, ...built } = await buildDistribution(true);
  debianPackage = built.debianPackage!;
  execFileSync("apt-get", ["download", "corosync"], { cwd: folder, stdio: "pipe" });
  original = join(folder, readdirSync(folder).find((name) => name.startsWith("corosync_"))!);
  return () => rmSync(folder, { recursive: true });
}, 300_000);

it("under systemd and without real-time scheduling, the daemon starts, logs, and replaces its file and key", {
  timeout: 300_000,
}, async () => {
  const machine = await MachineCopy.startWithSystemd("alpha");
  onTestFinished(() => machine.end());
  machine.run(["ip", "address", "add", "192.0.2.1/24", "dev", "lo"]);
  // Like a new Proxmox host, this one has no corosync.conf.
  machine.run(["dpkg", "--purge", "--force-depends", "corosync"]);
  machine.run(["sh", "-ec", "cat >/tmp/ours.deb; dpkg --install /tmp/ours.deb"], readFileSync(debianPackage));
  machine.run(["systemctl", "start", "corosync"]);
  expect(machine.run(["systemctl", "show", "-P", "ActiveState", "corosync"])).toBe("inactive\n");

  machine.run(["corosync-cluster", "init", "shop", "--link", "192.0.2.1", "--no-invite"]);
  expect(machine.run(["systemctl", "is-active", "corosync"])).toBe("active\n");
  expect(machine.run(["systemctl", "is-enabled", "corosync"])).toBe("enabled\n");

  const read = () => machine.run(["cat", "/etc/corosync/corosync.conf"]);
  machine.run(["tee", "/tmp/new.conf"], read().replace("totem {", "totem {\n\ttoken: 5000"));
  machine.run(["corosync-cluster", "apply", "/tmp/new.conf", "--yes"]);
  expect(read()).toContain("token: 5000");
  await waitFor(() =>
    expect(machine.run(["journalctl", "--unit", "corosync"])).toContain(
      "Installed /etc/corosync/corosync.conf with config_version 2",
    ),
  );

  const guide = readFileSync(
    new URL("../../../docs/administrators/configuration.md", import.meta.url),
    "utf8",
  );
  const recipe = /### Rotating the key regularly.*?```sh\n(.*?)```/s.exec(guide)![1]!;
  const key = () => machine.run(["sha256sum", "/etc/corosync/authkey"]);
  const firstKey = key();
  machine.run(["sh", "-ec", recipe]);
  // The test cannot wait for midnight.
  machine.run(
    ["tee", "--append", "/etc/systemd/system/corosync-rotate-key.timer"],
    "[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms\n",
  );
  machine.run(["systemctl", "daemon-reload"]);
  machine.run(["systemctl", "restart", "corosync-rotate-key.timer"]);
  await waitFor(() =>
    expect(machine.run(["journalctl", "--unit", "corosync-rotate-key"])).toContain(
      "All nodes are now using the new key",
    ),
  );
  expect(key()).not.toBe(firstKey);

  machine.run(["systemctl", "stop", "corosync"]);
  expect(machine.run(["systemctl", "show", "--property=Result", "corosync"])).toBe("Result=success\n");
});

describe("a daemon under its unit", { timeout: 120_000 }, () => {
  const LOG = "/var/log/corosync/corosync.log";
  let machine: MachineCopy;
  const sh = (script: string) => machine.run(["sh", "-ec", script]).trim();
  const pid = () => sh("systemctl show -P MainPID corosync");
  const configure = (totem: string) =>
    machine.run(
      ["tee", "/etc/corosync/corosync.conf"],
      `totem {\n version: 2\n cluster_name: shop\n ${totem}\n}
nodelist {\n node {\n  nodeid: 1\n  name: alpha\n  ring0_addr: 127.0.0.1\n }\n}
logging {\n to_logfile: yes\n logfile: ${LOG}\n}\n`,
    );

  beforeAll(async () => {
    machine = await MachineCopy.startWithSystemd("alpha");
    install(machine, debianPackage);
    configure("");
    sh("systemctl restart corosync");
  }, 300_000);

  afterAll(() => machine?.end());

  it("reloads its file with systemctl, which fails if the file is refused", () => {
    const before = pid();
    configure("token: 4321");
    sh("systemctl reload corosync");
    configure("token: soon");
    expect(() => sh("systemctl reload corosync")).toThrow("Job for corosync.service failed");
    expect(sh("corosync-cmapctl -g runtime.config.totem.token")).toMatch(/= 4321$/);
    expect(pid()).toBe(before);
  });

  it("writes to a new log file after logrotate.service has run", async () => {
    expect(sh("systemctl show -P MemoryDenyWriteExecute logrotate")).toBe("yes");
    sh(`find /etc/logrotate.d -type f ! -name corosync -delete; seq 1000 >>${LOG}`);
    machine.run(
      ["tee", "/var/lib/logrotate/status"],
      `logrotate state -- version 2\n"${LOG}" 2020-1-1-0:0:0\n`,
    );
    sh("systemctl start logrotate; corosync-cmapctl -s runtime.force_gather str yes");
    expect(sh(`zcat ${LOG}.1.gz`)).toContain("starting up");
    await waitFor(() => expect(sh(`cat ${LOG}`)).toContain("Forming a new ring on request"));
  });

  it("can write the files of its features, but not the kernel's settings", () => {
    const mode = (path: string) =>
      sh(`findmnt --task ${pid()} -n -o OPTIONS --target ${path} | tail -1 | cut -c1-2`);
    const paths = ["/proc", "/sys/fs/cgroup", "/etc/corosync", "/dev/shm", "/proc/sys", "/proc/irq", "/etc"];
    expect(paths.map(mode)).toEqual(["rw", "rw", "rw", "rw", "ro", "ro", "ro"]);
    expect(sh(`cat /proc/${pid()}/mountinfo`)).not.toContain("sysrq-trigger");
  });

  it("has no setting that implies NoNewPrivileges, which would keep it out of its SELinux domain", () => {
    expect(sh(`cat /proc/${pid()}/status`)).toMatch(/^NoNewPrivs:\s0$/m);
  });

  /** Stops the daemon, and gives its unit a drop-in. Returns a function that reads what the journal has got since. */
  const override = (setting: string) => {
    configure("");
    sh("systemctl stop corosync; mkdir -p /etc/systemd/system/corosync.service.d");
    machine.run(["tee", "/etc/systemd/system/corosync.service.d/test.conf"], `[Service]\n${setting}\n`);
    const since = sh("systemctl daemon-reload; date +@%s.%6N");
    return () => sh(`journalctl --unit corosync --since ${since}`);
  };

  it("serves the C programs of other users without CAP_SYS_PTRACE, and lets them reach their logs", () => {
    expect(sh("systemctl show -P CapabilityBoundingSet corosync")).not.toContain("ptrace");
    machine.run(
      ["sh", "-ec", "cat >/tmp/c.deb; dpkg-deb --extract /tmp/c.deb /tmp/c"],
      readFileSync(original),
    );
    const asPacemaker = "setpriv --reuid hacluster --regid haclient --clear-groups";
    const ask = () => sh(`${asPacemaker} /tmp/c/usr/sbin/corosync-cmapctl -m stats stats.ipcs.`);
    expect(ask).toThrow("CS_ERR_ACCESS");
    sh("corosync-cmapctl -s uidgid.gid.$(id -g hacluster) u8 1");
    expect(ask()).toContain("procname (str) = corosync-cmapct");
    override("");
    sh("rm -r /var/log/corosync /var/lib/corosync; systemctl start corosync");
    sh(`install -o hacluster /dev/null ${LOG}.pacemaker; ${asPacemaker} tee ${LOG}.pacemaker`);
  });

  it("keeps the modes and owners of its folders through a restart and an upgrade", () => {
    const folders = "/var/lib/corosync /var/log/corosync";
    override("");
    sh(`chmod 750 ${folders}; chgrp haclient ${folders}; systemctl start corosync`);
    sh("dpkg --install /tmp/package.deb; /var/lib/dpkg/info/corosync-js.postinst triggered");
    expect(sh(`stat -c '%a %G' ${folders}; systemctl is-active corosync`)).toBe(
      "750 haclient\n750 haclient\nactive",
    );
  });

  it("keeps its state directory if the defaults file still has COROSYNC_RUN_DIR", () => {
    sh("echo COROSYNC_RUN_DIR=/missing >>/etc/default/corosync; rm /var/lib/corosync/ringid_1");
    sh("systemctl reset-failed corosync; systemctl restart corosync");
    expect(sh("ls /var/lib/corosync")).toContain("ringid_1");
  });

  it("runs, reloads and stops where executable memory is forbidden, and logs the cost once", async () => {
    const journal = override("MemoryDenyWriteExecute=yes");
    sh("systemctl start corosync; systemctl reload corosync; systemctl stop corosync");
    await waitFor(() => expect(journal()).toContain("exiting normally"));
    expect(journal().match(/Running without just-in-time compilation/g)).toHaveLength(1);
    expect(journal()).not.toContain("Fatal error");
  });

  it("compiles again when that is allowed", () => {
    override("");
    sh("systemctl start corosync");
    expect(sh(`cat /proc/${pid()}/environ`)).not.toContain("jitless");
  });

  it("lets a drop-in reach the kernel's modules only if it is written as in the migration guide", () => {
    const guide = readFileSync(new URL("../../../docs/administrators/migration.md", import.meta.url), "utf8");
    // This machine must not load a module, so the command only reads one.
    const module = "/usr/lib/modules/softdog.ko";
    const setting = /^ExecStartPre=.*/m
      .exec(guide)![0]
      .replace("/sbin/modprobe softdog", `/bin/cat ${module}`);
    sh(`install -D /dev/null ${module}`);
    override(setting.replace("+", ""));
    expect(() => sh("systemctl start corosync")).toThrow("control process exited with error code");
    override(setting);
    expect(
      sh("systemctl reset-failed corosync; systemctl start corosync; systemctl is-active corosync"),
    ).toBe("active");
  });

  it("leaves the reason in the journal if Node itself does not start", async () => {
    const journal = override("Environment=NODE_OPTIONS=--no-such-option");
    expect(() => sh("systemctl start corosync")).toThrow();
    await waitFor(() => expect(journal()).toContain("--no-such-option is not allowed"));
  });
});

it("the daemon runs after each change between Debian's corosync and this package, and after a purge of the other", {
  timeout: 600_000,
}, async () => {
  const machine = await MachineCopy.startWithSystemd("alpha");
  onTestFinished(() => machine.end());
  const sh = (script: string) => machine.run(["sh", "-ec", script]).trim();
  sh("systemctl enable corosync; echo '# Edited' >>/etc/corosync/corosync.conf");
  const pid = () => sh("systemctl show -P MainPID corosync");
  const expectRunning = (program: string) => {
    expect(sh(`readlink /proc/${pid()}/exe || true`)).toBe(program);
    expect(sh("systemctl is-enabled corosync; tail -1 /etc/corosync/corosync.conf")).toBe(
      "enabled\n# Edited",
    );
  };
  const ours = "/usr/lib/corosync-js/runtime/node";

  const printed = install(machine, debianPackage);
  expect(printed).toContain("Start it with: systemctl start dlm");
  expect(printed).not.toMatch(/systemctl start corosync$/m);
  expectRunning(ours);
  install(machine, original);
  expectRunning("/usr/sbin/corosync");
  install(machine, debianPackage);
  expectRunning(ours);

  const before = pid();
  sh("dpkg --purge corosync; corosync-cmapctl -s runtime.force_gather str yes");
  await waitFor(() => expect(sh("ls /var/lib/corosync")).toContain("ringid_1"));
  expect(pid()).toBe(before);
  sh("systemctl restart corosync");
  expectRunning(ours);

  // An upgrade leaves a daemon stopped and disabled.
  sh("systemctl disable --now corosync; dpkg --install /tmp/package.deb");
  expect([pid(), sh("systemctl is-enabled corosync || true")]).toEqual(["0", "disabled"]);
  sh("systemctl enable corosync; dpkg --force-depends --purge corosync-js");
  expect(sh("find /etc/systemd /var/lib/systemd -name 'corosync[.]*' -o -name 'corosync-js*'")).toBe("");
  expect(sh("dpkg-divert --list '*corosync*'")).toBe("");
});

it("says how to start the daemon when it replaces one that was disabled, as pcs leaves it", {
  timeout: 300_000,
}, async () => {
  const machine = await MachineCopy.startWithSystemd("alpha");
  onTestFinished(() => machine.end());
  const sh = (script: string) => machine.run(["sh", "-ec", script]).trim();
  sh("systemctl disable corosync");

  expect(install(machine, debianPackage)).toMatch(/Start it with: systemctl start corosync$/m);
  expect(sh("systemctl start corosync; systemctl is-enabled corosync || true")).toBe("disabled");
});

it("two nodes with a quorum device stay quorate while the migration guide is followed, in both directions, with standby and in maintenance mode", {
  timeout: 900_000,
}, async () => {
  const guide = readFileSync(new URL("../../../docs/administrators/migration.md", import.meta.url), "utf8");
  const blocksFrom = (heading: string) =>
    [...guide.slice(guide.indexOf(heading)).matchAll(/```sh\n(.*?)```/gs)].map(([, commands]) => commands!);
  const [checkVotes, standby, recordUnits, migrate, checkNode, resume] = blocksFrom("## Migrating a node");
  const [beginMaintenance, endMaintenance] = blocksFrom("## Migrating in maintenance mode");
  const [goBack] = blocksFrom("## Returning to Debian's corosync");
  const sh = (machine: MachineCopy, script: string) =>
    machine.run(["env", "DEBIAN_FRONTEND=noninteractive", "timeout", "120", "sh", "-ec", script]).trim();

  const network = await MachineCopy.start("switch");
  onTestFinished(() => network.end());
  sh(
    network,
    "ip link add bridge up type bridge; ip address add 192.0.2.3/24 dev bridge; mkdir /run/corosync-qnetd",
  );
  network.start(["corosync-qnetd", "-f", "-s", "off"]);
  const names = ["alpha", "beta"];
  const nodes = names.map(
    (name, i) => `node {\nnodeid: ${i + 1}\nname: ${name}\nring0_addr: 192.0.2.${i + 1}\n}\n`,
  );
  const configuration = `totem {\nversion: 2\ncluster_name: shop\nknet_compression_model: lzo2\n}
nodelist {\n${nodes.join("")}}\nsystem {\nsched_rr: no\n}\nquorum {\nprovider: corosync_votequorum
device {\nmodel: net\nvotes: 1\nnet {\nhost: 192.0.2.3\ntls: off\nalgorithm: ffsplit\n}\n}\n}\n`;
  const machines: MachineCopy[] = [];
  for (const name of names) {
    const machine = await MachineCopy.startWithSystemd(name);
    onTestFinished(() => machine.end());
    machine.plugInto(network, "bridge", `192.0.2.${machines.push(machine)}/24`);
    machine.run(["tee", "/etc/corosync/corosync.conf"], configuration);
    sh(machine, "systemctl start corosync corosync-qdevice pacemaker");
  }
  const [alpha, beta] = machines as [MachineCopy, MachineCopy];
  const shows = (machine: MachineCopy, commands: string, text: string | RegExp) =>
    waitFor(() => expect(sh(machine, commands)).toMatch(text));
  await shows(alpha, "crm_mon --one-shot", "Online: [ alpha beta ]");
  sh(alpha, "crm_attribute --name stonith-enabled --update false");
  sh(
    alpha,
    `cibadmin --create --scope resources --xml-text '<primitive id="dummy" class="ocf" provider="pacemaker" type="Dummy"/>'`,
  );

  sh(alpha, "systemctl stop corosync-qdevice");
  expect(sh(alpha, `${checkVotes!.trim()} || echo refused`)).toBe("Spare votes: 0\nrefused");
  sh(alpha, "systemctl start corosync-qdevice");

  const turns = [
    [alpha, beta],
    [beta, alpha],
  ] as const;
  // The agent creates its file when it starts the resource.
  const resourceStart = (machine: MachineCopy) =>
    sh(machine, "find /run -name Dummy-dummy.state -printf %T@");
  const quorumLosses = (machine: MachineCopy) =>
    sh(machine, "journalctl --unit corosync | grep -c non-primary || true");
  /** Follows steps 2 and 3, until the node shows `state`. The other node must not be disturbed. */
  const replacePackage = async (machine: MachineCopy, other: MachineCopy, file: string, state: string) => {
    const before = [resourceStart(other), quorumLosses(other)];
    expect(sh(machine, recordUnits!)).toContain("corosync-qdevice.service");
    machine.run(["sh", "-c", "cat >/tmp/package.deb"], readFileSync(file));
    const commands = file === original ? goBack! : migrate!;
    const printed = sh(
      machine,
      commands.replace(/(apt-get install.*) \S+/, "$1 --yes --no-install-recommends /tmp/package.deb"),
    );
    if (file !== original) expect(printed).toContain("systemctl start corosync-qdevice");
    await shows(machine, checkNode!, new RegExp(`Total votes: +3.*${state}`, "s"));
    expect(sh(machine, "corosync -v").includes("TypeScript")).toBe(file !== original);
    expect([resourceStart(other), quorumLosses(other)]).toEqual(before);
  };

  for (const file of [debianPackage, original])
    for (const [machine, other] of turns) {
      await shows(other, checkVotes!, "Spare votes: 1");
      await shows(machine, standby!, `Started ${sh(other, "hostname")}`);
      await replacePackage(machine, other, file, ": standby");
      await shows(machine, resume!, "Online: [ alpha beta ]");
    }

  const started = machines.map(resourceStart);
  expect(started).toEqual([expect.stringMatching(/^\d/), ""]);
  for (const file of [debianPackage, original]) {
    expect(sh(alpha, beginMaintenance!)).toContain("Resource management is DISABLED");
    for (const [machine, other] of turns) {
      await shows(other, checkVotes!, "Spare votes: 1");
      await replacePackage(machine, other, file, "Online: \\[ alpha beta \\].*Started alpha");
    }
    expect(sh(alpha, endMaintenance!)).toMatch(/Started alpha$/m);
    expect(machines.map(resourceStart)).toEqual(started);
  }
});

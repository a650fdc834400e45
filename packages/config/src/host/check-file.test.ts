import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { checkFile } from "./check-file.ts";
import { isSbdInUse } from "./sbd.ts";

/** Returns the root directory of a host with these files. */
function hostWith(files: Readonly<Record<string, string>>): string {
  const hostRoot = mkdtempSync(join(tmpdir(), "sbd-"));
  onTestFinished(() => rmSync(hostRoot, { recursive: true }));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(hostRoot, name)), { recursive: true });
    writeFileSync(join(hostRoot, name), content);
  }
  return hostRoot;
}

/** Returns the findings for a file with a line in its totem section, on a host with these files. */
async function findings(
  line: string,
  files: Readonly<Record<string, string>>,
  sections = "",
): Promise<string[]> {
  const text = `totem {\n${line}\nversion: 2\n}\nnodelist {\nnode {\nname: a\nnodeid: 1\nring0_addr: 127.0.0.1\nring1_addr: 127.0.0.2\n}\n}\n`;
  const hostRoot = hostWith({ ...files, "corosync.conf": text + sections });
  const found = await checkFile(join(hostRoot, "corosync.conf"), {
    hostRoot,
    defaultStateDirectory: hostRoot,
  });
  return found.map((one) => `${one.severity} ${one.line}: ${one.text}`);
}

describe("trust_port_unreachable beside sbd", () => {
  it.each([
    { name: "etc/default/sbd", sign: "/etc/default/sbd exists" },
    { name: "etc/sysconfig/sbd", sign: "/etc/sysconfig/sbd exists" },
    { name: "proc/77/comm", sign: "sbd is running" },
  ])("is a warning on a host with $name", async ({ name, sign }) => {
    expect(await findings("trust_port_unreachable: yes", { [name]: "sbd\n" })).toEqual([
      expect.stringContaining(`warning 2: trust_port_unreachable is enabled on a host with sbd (${sign})`),
    ]);
  });

  it("is no warning without sbd, or with the option off", async () => {
    expect(await findings("trust_port_unreachable: yes", { "proc/77/comm": "usbd\n" })).toEqual([]);
    for (const line of ["trust_port_unreachable: no", ""])
      expect(await findings(line, { "etc/default/sbd": "" })).toEqual([]);
  });
});

it.each([
  ["#SBD_DEVICE=/dev/sdb", "", "(30000 ms) exceeds SBD_WATCHDOG_TIMEOUT (5 s)"],
  [
    'SBD_DEVICE=""\nSBD_WATCHDOG_TIMEOUT="10"',
    "sync_timeout: 11000",
    "(11000 ms) exceeds SBD_WATCHDOG_TIMEOUT (10 s)",
  ],
  ["SBD_WATCHDOG_TIMEOUT=8000ms", "", "(30000 ms) exceeds SBD_WATCHDOG_TIMEOUT (8 s)"],
  ["SBD_WATCHDOG_TIMEOUT=5", "sync_timeout: 5999", undefined],
  ['SBD_WATCHDOG_TIMEOUT="30" # seconds', "", undefined],
  ['SBD_OPTS="-d /dev/sdb"', "", undefined],
  ["SBD_DEVICE=/dev/sdb", "", undefined],
  [null, "", undefined],
])("compares the settings of sbd %j with a quorum device that has %j", async (sbd, line, warning) => {
  const quorum = `quorum {\nprovider: corosync_votequorum\ndevice {\nmodel: net\nvotes: 1\n${line}\n}\n}\n`;
  const found = await findings("", sbd === null ? {} : { "etc/sysconfig/sbd": sbd }, quorum);
  expect(/warning \d+: quorum.device.sync_timeout (.*?):/.exec(found.join("\n"))?.[1]).toBe(warning);
});

it.each([
  ["etc/sysconfig/sbd", false],
  ["etc/systemd/system/corosync.service.requires/sbd.service", true],
  ["proc/77/comm", true],
])("sbd is in use on a host with only %s: %s", async (name, isInUse) => {
  expect(await isSbdInUse(hostWith({ [name]: "sbd\n" }))).toBe(isInUse);
});

it("warns of libqb's setting for socket files, unless the daemon creates such files", async () => {
  const files = { "etc/libqb/force-filesystem-sockets": "" };
  expect(await findings("", files)).toEqual([expect.stringMatching(/^warning.*force-filesystem-sockets/)]);
  expect(await findings("}\nsystem {\nipc_socket_dir: /tmp\n}\ntotem {", files)).toEqual([]);
});

describe("a 0 that selects the default", () => {
  const priority = (link: number, value: number) =>
    `interface {\nlinknumber: ${link}\nknet_link_priority: ${value}\n}\n`;
  const same = "4: totem.interface.0.knet_link_priority is 0, which has the same effect as 1";

  it.each([
    [
      "is a warning if it makes two link priorities equal",
      priority(0, 0) + priority(1, 1),
      [`warning ${same}`],
    ],
    ["is a warning if the other link has the default priority", priority(0, 0), [`warning ${same}`]],
    ["is a note if the order of the links is kept", priority(0, 0) + priority(1, 2), [`note ${same}`]],
    ["is a note for a timer", "join: 0", ["note 2: totem.join is 0, which has the same effect as 50"]],
    ["is told from a 0 that takes effect", "token_warning: 0\ntoken_coefficient: 0\nknet_mtu: 0", []],
  ])("%s", async (_title, lines, wanted) => {
    expect(await findings(lines, {})).toEqual(wanted);
  });
});

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { checkFile } from "./load-config.ts";

/** Returns the findings for a file with a line in its totem section, on a host with these files. */
async function findings(line: string, files: Readonly<Record<string, string>>): Promise<string[]> {
  const hostRoot = mkdtempSync(join(tmpdir(), "sbd-"));
  onTestFinished(() => rmSync(hostRoot, { recursive: true }));
  const text = `totem {\n${line}\nversion: 2\n}\nnodelist {\nnode {\nname: a\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\n`;
  for (const [name, content] of Object.entries({ ...files, "corosync.conf": text })) {
    mkdirSync(dirname(join(hostRoot, name)), { recursive: true });
    writeFileSync(join(hostRoot, name), content);
  }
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
    { name: "proc/77/comm", sign: "it is running" },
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

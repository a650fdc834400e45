import { execFileSync } from "node:child_process";
import { escapeControls } from "@corosync/support";
import { describe, expect, it } from "vitest";
import { diagnose } from "../src/doctor/diagnose.ts";
import { reportJson, reportText } from "../src/doctor/report.ts";
import { type Difference, device, evidence } from "./doctor-evidence.ts";

const PROGRAMS = "chmod chown corosync df dmesg editor ethtool findmnt ip journalctl scp systemctl tail vi";

/** Gives the first cause's commands to a shell in which the programs only print their arguments. */
function pasted(difference: Difference): string[] {
  const { commands } = diagnose(evidence(difference)).causes[0]!;
  const stubs = PROGRAMS.split(" ").map((name) => `${name}() { printf '%s\\0' ${name} "$@"; }`);
  const script = [...stubs, ...commands.map(({ line }) => line)].join("\n");
  return execFileSync("sh", ["-c", script], { encoding: "utf8" }).split("\0").slice(0, -1);
}

const finding = (severity: "error" | "warning", text = "A fault") => {
  return { severity, location: "corosync.conf:3", key: null, text, reason: "", suggestion: null };
};

describe.each(["/shop keys/it's $(true)", "/a\n\x1b[2K\u202e"])("a command with unusual name %#", (path) => {
  const outdated = "Received config version (2) is different than my config version (1)! Exiting";
  it.each<[string, Difference, string[]]>([
    ["the key's mode", { file: { keyWarning: "Readable.", keyFile: path } }, ["chmod", "400", path]],
    [
      "the owner of a file with totem.key",
      { file: { keyWarning: "It should belong to root.", path } },
      ["chown", "root", path, "chmod", "600", path],
    ],
    ["an invalid file", { file: { path, findings: [finding("error")] } }, ["corosync", "-t", "-c", path]],
    ["an edit", { file: { path, findings: [finding("warning")] } }, ["editor", path]],
    [
      "an outdated file",
      {
        file: { path },
        silent: { state: "absent", reason: "", exits: [{ agoMs: 1, code: 0, reason: outdated }] },
      },
      ["scp", "-s", `OTHER_NODE:${path}`, path, "systemctl", "start", "corosync"],
    ],
    [
      "a full disk",
      { host: { directoryFaults: [{ use: "state", path, fault: "full" }] } },
      ["df", "-h", path, "df", "-i", path, "findmnt", "-T", path],
    ],
    [
      "an interface that is down",
      { host: { interfaces: [device({ name: path, state: "disabled" })] } },
      ["ip", "link", "set", path, "up"],
    ],
  ])("keeps the name in one word for %s", (_, difference, words) => {
    expect(pasted(difference)).toEqual(words);
  });
});

it("does not print a path as an option, and names an editor that the host has", () => {
  const file = { path: "-x", findings: [finding("warning")] };
  expect(pasted({ file, host: { lacksEditorCommand: true } })).toEqual(["vi", "./-x"]);
});

it("prints users' text on one line and without control characters", () => {
  const text = "a\nCause: forged\x1b[2K\x9b\u202e";
  const base = evidence({ file: { findings: [finding("warning", text)] }, daemon: { clusterName: text } });
  const seen = { ...base, unknown: [text] };
  const report = reportText(diagnose(seen), seen, { all: true });
  expect(report).toContain(`of cluster ${escapeControls(text)}`);
  expect(report).not.toContain("\nCause: forged");
  const json = reportJson(diagnose(seen), seen);
  expect(JSON.parse(json).unknown).toEqual([text]);
  for (const output of [report, json]) expect(output).toBe(escapeControls(output, "\n"));
});

describe("a node that is missing", () => {
  const GONE = { missing: [3], peers: { "192.0.2.3": null } };
  const firstCause = (difference: Difference) => diagnose(evidence(difference)).causes[0]!.text;

  it("is heard by no node if its host has no power", () => {
    expect(firstCause(GONE)).toMatch(/^No node hears node 3 \S+ on any link\. That host may have lost power/);
  });

  it("may still be heard by a node that has not reported", () => {
    expect(firstCause({ ...GONE, reports: { 2: null } })).toMatch(/^This node cannot hear node 3/);
  });

  it("is not blamed if this node hears nobody", () => {
    const peers = { "192.0.2.2": null, "192.0.2.3": null };
    const text = firstCause({ missing: [2, 3], peers });
    expect(text).toMatch(/^This node hears no other node on any link/);
    expect(text).not.toContain("no cause");
  });

  it.each<[string, Difference]>([
    ["its packets arrive", { missing: [3] }],
    ["another node gets some answers from it", { ...GONE, links: { "2-3": { pongs: 1 } } }],
  ])("is not called silent if %s", (_, difference) => {
    expect(firstCause(difference)).not.toContain("on any link");
  });
});

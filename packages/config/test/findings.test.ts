import * as fc from "fast-check";
import { assert, describe, expect, it } from "vitest";
import type { ConfigError } from "../src/config-error.ts";
import { evaluate } from "../src/evaluation/evaluate.ts";
import { findAll } from "../src/findings/find-all.ts";
import type { Finding } from "../src/findings/finding.ts";
import { parseConfiguration } from "../src/parser/parse-configuration.ts";
import { caseEnvironment } from "./case-environment.ts";
import { type ConfigCase, caseAccounts, caseFiles, configCases } from "./config-cases.ts";
import { outcomeOf } from "./printed-outcome.ts";

const MIB = 2 ** 20;
/** Supplies the host and the file name for configurations that the tests spell out. */
const BASE_CASE = configCases[0]!;

function findingsOf(configCase: ConfigCase, content?: Uint8Array): readonly Finding[] {
  const recorded = caseFiles(configCase);
  const files = content === undefined ? recorded : { ...recorded, main: { ...recorded.main, content } };
  const errors: ConfigError[] = [];
  const map = parseConfiguration(files, caseAccounts, (error) => errors.push(error));
  return findAll(files, map, errors, caseEnvironment(configCase));
}

function findingsIn(text: string): readonly Finding[] {
  return findingsOf(BASE_CASE, new TextEncoder().encode(text));
}

/** Summarizes each finding by its position, text and suggestion. */
function short(findings: readonly Finding[]): string[] {
  return findings.map(({ severity, line, column, length, text, suggestion }) => {
    const location = line === null ? "" : ` ${line}:${column}+${length}`;
    const correction = suggestion === null ? "" : ` -> ${suggestion}`;
    return `${severity}${location}: ${text}${correction}`;
  });
}

const NODELIST = "nodelist {\nnode {\nring0_addr: 10.66.0.1\nnodeid: 1\n}\n}\n";

describe("the findings of the recorded configurations", () => {
  it.each(configCases)("$id", { tags: "slow" }, (configCase) => {
    const { exit, stderr } = outcomeOf(configCase);
    const errors = findingsOf(configCase).filter(({ severity }) => severity === "error");
    if (exit === 0) {
      // An invalid priority is reported although `-t` accepts it, because a real start fails on it.
      const unexpected = errors.filter(({ text }) => !text.startsWith("priority must be"));
      expect(unexpected).toEqual([]);
      return;
    }
    expect(stderr).toContain(errors[0]?.text);
    for (const { reason, line, column, source, length } of errors) {
      expect(reason).not.toMatch(/^$|undefined/);
      if (line === null) continue;
      assert(column !== null && source !== null);
      const lastColumn = column - 1 + length;
      expect(lastColumn).toBeLessThanOrEqual(Math.max(source.length, column));
    }
  });
});

describe("ConfigError", () => {
  it.each([
    {
      line: "token: 3s",
      code: "invalid-integer",
      details: { key: "totem.token", value: "3s", min: 0, max: 0xffff_ffff },
    },
    {
      line: "crypto_model: größe",
      code: "invalid-choice",
      details: { key: "totem.crypto_model", value: "größe" },
    },
    // The C daemon's message for this one does not say what is wrong.
    {
      line: `token: ${"x".repeat(300)}`,
      code: "invalid-integer",
      details: { key: "totem.token", value: "x".repeat(300) },
    },
    { line: "hold: 5", code: "timeout-too-short", details: { key: "totem.hold", value: "5", min: 14 } },
    {
      line: "secauth: on",
      code: "unusable-key-file",
      details: { key: "totem.keyfile", value: "/etc/corosync/authkey" },
    },
    {
      line: "ip_version: ipv6",
      code: "unresolved-address",
      details: { key: "nodelist.node.0.ring0_addr", value: "10.66.0.1" },
    },
  ])("has a code and details (%#)", ({ line, code, details }) => {
    const content = new TextEncoder().encode(`totem {\nversion: 2\n${line}\n}\n${NODELIST}`);
    expect(firstError({ main: { path: "corosync.conf", content }, uidgid: [] })).toMatchObject({
      code,
      details,
    });
  });
});

describe("findAll", () => {
  it("continues after syntax errors and evaluation errors", () => {
    const text = `totem {
  version: 3
  crypto_cipher: aes265
  tokn: 3000
  token: 12ms
  join 50
  secauth: yes
  rrp_mode: active
  hold: 5
  transport: updu
}
nodelist {
  node {
    ring0_addr: 10.66.0.1
    nodeid: 1
  }
  node {
    ring0_addr: 10.66.0.2
    nodeid: 1
  } # end
}
logging {
  to_syslog: maybe
  logger_subsys {
    debug: on
  }
}
quorum { provider: corosync_votequorum }
sytem {
  sched_rr: yes
`;
    expect(short(findingsIn(text))).toEqual([
      'error 3:18+6: totem.crypto_cipher must be none, aes256, aes192 or aes128, but is "aes265" -> aes256',
      'error 5:10+4: totem.token must be an integer between 0 and 4294967295, but is "12ms"',
      "error 6:3+7: The line needs a colon or a brace -> join: 50",
      "error 20:3+7: A closing brace has other text on its line -> }",
      "error 26:3+1: A logger_subsys section needs the key subsys",
      "error 28:10+31: Text follows an opening brace on the same line",
      "error 30:3+13: The file ends inside a section. Add its closing brace",
      'error 23:14+5: to_syslog must be yes, no, on or off, but is "maybe".',
      'error 10:14+4: transport must be knet, udpu or udp, but is "updu" -> udpu',
      "error 2:12+1: totem.version must be 2, but is 3 -> version: 2",
      "error 9:9+1: hold must be at least 14 ms, but is 5 ms",
      "error 19:13+1: Two nodes have nodeid 1. Give each node a unique nodeid -> 2",
      "warning 8:3+8: totem.rrp_mode has no effect on the ring, but dlm_controld 4.2 reads it to choose between TCP and SCTP",
      "warning 30:3+8: unknown section in sytem.sched_rr",
      'warning 7:12+3: totem.secauth must be one of on, off, but is "yes" -> on',
      "warning 4:3+4: unknown key totem.tokn -> token",
    ]);
  });

  it("names the unclosed section", () => {
    expect(findingsIn("totem {\n\nlogging {\n}\n").at(0)?.reason).toContain(
      "The section totem, opened on line 1, is never closed.",
    );
  });

  it("gives the name and addresses of a host that is not in the nodelist", () => {
    const nobody = findingsIn(`totem {\nversion: 2\n}\n${NODELIST.replace("10.66.0.1", "10.66.0.9")}`);
    expect(nobody[0]?.reason).toContain("is called g1");
    expect(nobody[0]?.reason).toContain("10.66.0.1, 10.66.1.1");
  });

  it("quotes the path in a suggested command", () => {
    const found = findingsIn(`totem {\nversion: 2\nsecauth: on\nkeyfile: /no such/$(key)\n}\n${NODELIST}`);
    expect(found[0]?.reason).toContain(`"corosync-keygen -k '/no such/$(key)'"`);
  });

  it("advises copying a missing key, and generating one only on the first node", () => {
    const found = findingsIn(`totem {\nversion: 2\nsecauth: on\nkeyfile: /nonexistent\n}\n${NODELIST}`);
    expect(short(found)).toEqual([
      "error 4:10+12: Cannot open the key file /nonexistent: No such file or directory",
    ]);
    expect(found[0]?.reason).toContain(
      'Copy it to /nonexistent from a node that has it. Run "corosync-keygen -k /nonexistent" only on the first node',
    );
  });

  it.each<[lines: string, text: string]>([
    ["interface {\nknet_transport: tcp\n}", 'knet_transport must be udp or sctp, but is "tcp"'],
    [
      "interface {\nlinknumber: 1\nmcastport: 0\n}",
      "Link 1: mcastport must be between 1 and 65535, but is 0",
    ],
    ["join: 5", "join must be at least 30 ms, but is 5 ms"],
    [
      "token_retransmit: 30\nconsensus: 40",
      "consensus must be at least as long as join (50 ms), but is 40 ms",
    ],
    [
      "token: 40\ntoken_retransmit: 30\njoin: 49",
      "consensus must be at least as long as join (49 ms), but is 48 ms",
    ],
  ])("explains %j with the limit and the value", (lines, text) => {
    expect(findingsIn(`totem {\nversion: 2\n${lines}\n}\n${NODELIST}`)[0]?.text).toBe(text);
  });

  it("reports the same mistake in two sections twice", () => {
    const logging = "logging {\ndebug: x\nlogger_subsys {\nsubsys: CPG\ndebug: x\n}\n}\n";
    const found = findingsIn(`${logging}totem {\nversion: 2\n}\n${NODELIST}`);
    expect(found.map(({ key }) => key)).toEqual(["logging.debug", "logging.logger_subsys.CPG.debug"]);
  });

  const version = "totem {\nversion: 2\ntransport: udpu\n}\n";

  it("points out an invisible character", () => {
    const [unread] = findingsIn(`${version}${NODELIST.replace("ring0_addr", "\u00a0ring0_addr")}`);
    expect(unread).toMatchObject({ line: 7, column: 1, suggestion: "ring0_addr" });
    expect(unread?.reason).toContain("a no-break space (U+00A0)");
  });

  it("omits errors that follow from an unparsed line", () => {
    const texts = (nodes: string) => short(findingsIn(`${version}${nodes}`));
    expect(texts(NODELIST.replace("ring0_addr", "\u00a0ring0_addr"))).toHaveLength(1);
    expect(texts(NODELIST.replace("10.66.0.1", "10.66.0.1 # this"))).toEqual([
      "error 7:13+16: Cannot resolve bindnet address '10.66.0.1 # this' -> 10.66.0.1",
    ]);
    expect(texts("nodelist {\n}\n")).not.toEqual([]);
  });

  it("explains that a trailing # is part of the value", () => {
    const [number, name] = findingsIn(
      `totem {\nversion: 2\ntransport: udpu\ntoken: 3000 # ms\ncluster_name: a # b\n}\n${NODELIST}`,
    );
    expect(number).toMatchObject({ severity: "error", line: 4, suggestion: "3000" });
    expect(name).toMatchObject({ severity: "warning", line: 5, suggestion: "a" });
    for (const one of [number, name])
      expect(one?.reason).toContain("A # begins a comment only at the start of a line");
  });

  it("says that IPv6 addresses in a nodelist need ip_version with udp", () => {
    const nodes = NODELIST.replace("10.66.0.1", "fd66::1\nname: g1");
    const [finding] = findingsIn(`totem {\nversion: 2\ntransport: udp\n}\n${nodes}`);
    expect(finding?.reason).toContain("Set ip_version: ipv6.");
  });

  it("accepts the keys of pcs", () => {
    const text = `totem {\nversion: 2\ntransport: udpu\ncluster_uuid: 0123abcd\n}\n${NODELIST}`;
    expect(findingsIn(text)).toEqual([]);
  });

  it("suggests nodeid for id", () => {
    const text = `totem {\nversion: 2\ntransport: udpu\ncluster_uuid: 0123abcd\n}\n${NODELIST}`;
    expect(short(findingsIn(text.replace("nodeid", "id")))).toEqual([
      "warning 9:1+2: unknown key nodelist.node.0.id -> nodeid",
    ]);
  });

  it("shows no key", () => {
    const found = findingsIn(`totem {\nversion: 2\nsecauth: on\nkey: secret\n}\n${NODELIST}`);
    expect(found[0]).toMatchObject({
      text: "key must have between 127 and 4095 bytes, but has 6",
      source: "key: (hidden)",
      column: 6,
      length: 8,
    });
    expect(JSON.stringify(found)).not.toContain("secret");
  });

  it.each([
    "key SECRETSECRET",
    "key=SECRETSECRET",
    "keySECRETSECRET",
    "kye: SECRETSECRET",
    "ekey: SECRETSECRET",
    "Key : SECRETSECRET",
    "kye SECRETSECRET",
    'key "SECRETSECRET"',
    "key SECRETSECRET: SECRETSECRET",
    "key: SECRETSECRET {\nx y: 1\n}",
    "authkey: SECRETSECRET",
    "password: SECRETSECRET",
    ": SECRETSECRET",
    "SECRETSECRET==",
    "interface { key: SECRETSECRET",
    `key SECRETSECRET${"SECRET".repeat(100)}`,
    "SECRET".repeat(20),
  ])("shows no key that is misspelt: %s", (line) => {
    const found = findingsIn(`totem {\nversion: 2\n${line}\n}\n${NODELIST}`);
    expect(found.some(({ line }) => line === 3 || line === 4)).toBe(true);
    expect(JSON.stringify(found)).not.toContain("SECRET");
  });

  it("shows a misspelt name of the key's file", () => {
    const found = findingsIn(`totem {\nversion: 2\nkeyfle: /tmp/k\n}\n${NODELIST}`);
    expect(found[0]).toMatchObject({ source: "keyfle: (hidden)", suggestion: "keyfile" });
  });

  it.each([
    { section: "totem", line: "token: 1O00", wanted: "1000" },
    { section: "totem", line: "token: l000", wanted: "1000" },
    { section: "totem", line: "token: 5s", wanted: "5000" },
    { section: "totem", line: "token: 10 s", wanted: "10000" },
    { section: "totem", line: "token: 10,000", wanted: "10000" },
    { section: "totem", line: "token: 3000ms", wanted: "3000" },
    { section: "totem", line: "token: 5s # slow", wanted: "5000" },
    { section: "totem", line: "token: '3000';", wanted: "3000" },
    { section: "totem", line: "knet_pmtud_interval: 2min", wanted: "120" },
    { section: "totem", line: "knet_pmtud_interval: 1500ms", wanted: null },
    { section: "totem", line: "window_size: 50s", wanted: null },
    { section: "totem", line: "token: 12ms", wanted: null },
    { section: "totem", line: "token: 1,5", wanted: null },
    { section: "totem", line: "token: 10.000", wanted: null },
    { section: "totem", line: "token: 0x1388", wanted: null },
    { section: "totem", line: "token: 3000l", wanted: null },
    { section: "totem", line: "token: -3000", wanted: null },
    { section: "totem", line: "token: 99999999999", wanted: null },
    { section: "totem", line: "token: 1x", wanted: null },
    { section: "totem", line: "token: 20", wanted: null },
    { section: "totem", line: "hold: 5x", wanted: null },
    { section: "totem", line: "token_warning: 1O1", wanted: null },
    { section: "totem", line: "token_warning: 101", wanted: null },
    { section: "logging", line: "debug: no", wanted: "off" },
    { section: "totem", line: "window_size: 5O", wanted: "50" },
    { section: "totem", line: "window_size: abc", wanted: null },
    { section: "logging", line: "syslog_priority: wanr", wanted: "warning" },
    { section: "logging", line: "syslog_priority: ifno", wanted: "info" },
  ])(
    "suggests only what was meant and is accepted, for $line in $section: $wanted",
    ({ section, line, wanted }) => {
      const text = section === "totem" ? `totem {\nversion: 2\n${line}\n}\n` : `logging {\n\n${line}\n}\n`;
      const found = findingsIn(`${text}${NODELIST}`).find((one) => one.line === 3);
      expect(found).toMatchObject({ severity: "error", suggestion: wanted });
      if (wanted === null) return;
      const [key] = line.split(":");
      const corrected = text.replace(line, `${key}: ${wanted}`);
      const remaining = findingsIn(`${corrected}${NODELIST}`);
      expect(remaining.filter((one) => one.line === 3)).toEqual([]);
    },
  );

  const withSecondNode = (lines: string) => NODELIST.replace(/}\n$/, `node {\nnodeid: 2\n${lines}\n}\n}\n`);
  const errorsOf = (nodes: string, totem = "") => {
    return findingsIn(`totem {\nversion: 2\n${totem}}\n${nodes}`).filter((one) => one.severity === "error");
  };

  it("shows the addresses of all nodes if none is this host", () => {
    const otherHosts = withSecondNode("ring0_addr: 10.66.0.8").replace("10.66.0.1", "10.66.0.9");
    expect(errorsOf(otherHosts)).toEqual([
      expect.objectContaining({
        text: expect.stringContaining("not in the nodelist"),
        line: 6,
        source: "ring0_addr: 10.66.0.9",
        reason: expect.stringMatching(
          /is called g1.*10\.66\.0\.1, .*The nodes have ring0_addr 10\.66\.0\.9 \(line 6\), ring0_addr 10\.66\.0\.8 \(line 11\)\.$/,
        ),
      }),
    ]);
  });

  it("shows what the host name of a node resolves to", () => {
    const nodes = withSecondNode("ring0_addr: localhost").replace("10.66.0.1", "fd66::9");
    const reasons = errorsOf(nodes).map(({ reason }) => reason);
    expect(reasons.join()).toContain("ring0_addr localhost (line 11, resolves to 127.0.0.1)");
  });

  it("shows the nodes whose address families differ", () => {
    expect(errorsOf(withSecondNode("ring0_addr: fd66::9"))).toEqual([
      expect.objectContaining({
        text: expect.stringContaining("mixes IPv4 and IPv6"),
        line: 11,
        source: "ring0_addr: fd66::9",
        reason: expect.stringContaining("ring0_addr 10.66.0.1 (line 6), ring0_addr fd66::9 (line 11)."),
      }),
    ]);
  });

  it("points to knet for two rings on udpu, before it asks for node names", () => {
    const rings = withSecondNode("ring0_addr: 10.66.0.2\nring1_addr: 10.66.1.2").replace(
      "nodeid: 1",
      "nodeid: 1\nring1_addr: 10.66.1.1",
    );
    expect(errorsOf(rings, "transport: udpu\nrrp_mode: passive\n")).toEqual([
      expect.objectContaining({
        text: expect.stringContaining("Several links need transport knet"),
        source: "ring1_addr: 10.66.1.1",
        reason: expect.stringContaining("stop the cluster"),
      }),
    ]);
  });

  it("shows the node that has several links but no name", () => {
    const links = withSecondNode("name: g2\nring0_addr: 10.66.0.2\nring1_addr: 10.66.1.2").replace(
      "nodeid: 1",
      "nodeid: 1\nring1_addr: 10.66.1.1",
    );
    expect(errorsOf(links)).toEqual([
      expect.objectContaining({
        text: expect.stringContaining("has no name"),
        line: 6,
        source: "ring0_addr: 10.66.0.1",
        reason: expect.stringContaining("the nodes with ring0_addr 10.66.0.1 (line 6)."),
      }),
    ]);
  });

  it("has the same fields in every finding", () => {
    const text = "totem {\nversion: 2\nsecauth: maybe\ntokn: 1\ntransport: updu\nrrp_mode: none\nhold 5\n}\n";
    const found = findingsIn(`${text}${NODELIST}foo {\nbar: 1\n}\n`);
    expect(new Set(found.map(({ severity }) => severity))).toEqual(new Set(["error", "warning", "note"]));
    for (const one of found) {
      expect(Object.keys(one).sort()).toEqual(
        "column file key length line reason severity source suggestion text".split(" "),
      );
    }
  });

  it("does not report keys that other programs may use", () => {
    const own = "pacemaker {\nuse_mgmtd: yes\n}\nresources {\nprocess {\nx {\nrecovery: quit\n}\n}\n}\n";
    const node = NODELIST.replace("nodeid: 1", "nodeid: 1\ndatacenterid: 7");
    const found = findingsIn(`totem {\nversion: 2\n}\n${node}${own}`);
    expect(short(found)).toEqual(["note 8:1+12: unknown key nodelist.node.0.datacenterid"]);
  });

  it("points at the first character beyond the limit of a line", () => {
    const [finding] = findingsIn(`# ${"x ".repeat(MIB / 2)}\n`);
    expect(finding).toMatchObject({
      line: 1,
      column: 511,
      length: 1,
      text: "The line is longer than 510 bytes",
    });
  });

  it("reports a key name that is not ASCII", () => {
    expect(findingsIn("\xff\xfe: 1\n")[0]?.text).toContain("not a valid key name");
  });

  it("finds an error exactly where the daemon does, in any file", { tags: "slow" }, async () => {
    const lines = fc.constantFrom(
      "totem {",
      "}",
      "version: 2",
      "token: 5",
      "token: x",
      "transport: udp",
      "transport: knet",
      "nodelist {",
      "node {",
      "nodeid: 1",
      "logging {",
      "ring0_addr: 10.66.0.1",
      "ring0_addr: nowhere",
      "ring9_addr: 1",
      "interface {",
      "bindnetaddr: 10.66.0.0",
      "{",
      "a b: c",
      "debug: x",
      "",
    );
    await fc.assert(
      fc.property(fc.array(lines, { maxLength: 30 }), (chosen) => {
        const content = new TextEncoder().encode(chosen.join("\n"));
        const recorded = caseFiles(BASE_CASE);
        const errors = findingsOf(BASE_CASE, content).filter(({ severity }) => severity === "error");
        const daemonError = firstError({ ...recorded, main: { ...recorded.main, content } });
        expect(errors[0]?.text).toBe(daemonError?.summary);
      }),
      { numRuns: 300 },
    );
  });
});

/** Returns the error with which the daemon would exit, or null. */
function firstError(files: ReturnType<typeof caseFiles>): ConfigError | null {
  try {
    return evaluate(parseConfiguration(files, caseAccounts), caseEnvironment(BASE_CASE)).error;
  } catch (error) {
    return error as ConfigError;
  }
}

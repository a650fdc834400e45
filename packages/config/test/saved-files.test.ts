// Files as editors, shells and web pages leave them. Each gives the result of a clean file, or a message with the cause.
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { readConfiguration } from "../src/host/load-config.ts";
import { addNode, checkFile, KEY_CATALOGUE, loadConfig, removeNode, setValue } from "../src/index.ts";
import { evaluateReload } from "../src/reload/evaluate-reload.ts";

const folder = mkdtempSync(join(tmpdir(), "saved-"));
afterAll(() => rmSync(folder, { recursive: true }));
const PATH = join(folder, "corosync.conf");
const HOST = {
  hostName: "n1",
  interfaces: [],
  defaultStateDirectory: folder,
  nameService: { addresses: async () => [], hostName: async () => null },
};

const CLEAN = `totem {
  version: 2
  cluster_name: demo
  interface {
    linknumber: 0
  }
}
nodelist {
  node {
    name: n1
    nodeid: 1
    ring0_addr: 192.0.2.1
  }
  node {
    name: n2
    nodeid: 2
    ring0_addr: 192.0.2.2
  }
}
`;

/** Returns the keys, and everything that the daemon would print at its start. */
async function start(content: string | Uint8Array) {
  const { configuration, error } = await loadConfig(PATH, { ...HOST, content });
  if (configuration === null) return { keys: null, log: error.message };
  const { cmap, warnings, valueErrors, riskWarnings, unusedKeyWarnings } = configuration;
  return {
    keys: [...cmap],
    log: [...warnings, ...valueErrors, ...riskWarnings, ...unusedKeyWarnings].join("\n"),
  };
}

async function explained(content: string | Uint8Array): Promise<string> {
  const findings = await checkFile(PATH, { ...HOST, content });
  return findings.map(({ severity, text }) => `${severity}: ${text}`).join("\n");
}

describe("the encoding and the line ends", () => {
  it.each([
    CLEAN.replaceAll("\n", "\r\n"),
    CLEAN.replaceAll("\n", " \t\r\n").trimEnd(),
    `${CLEAN}\r\n \n# a\u00a0comment`,
  ])("make no difference: %#", async (text) => {
    expect(await start(text)).toEqual({ keys: (await start(CLEAN)).keys, log: "" });
  });

  it.each(["", "# shop\n", "\r\n"])(
    "a byte order mark before %j is ignored, with a warning",
    async (first) => {
      const text = `\ufeff${first}${CLEAN}`;
      const warning = `${PATH} begins with a byte order mark, which C Corosync refuses`;
      expect(await start(text)).toEqual({
        keys: (await start(CLEAN)).keys,
        log: expect.stringContaining(warning),
      });
      expect(await explained(text)).toBe(`warning: ${warning}`);
    },
  );

  it("a file of uidgid.d may have a byte order mark too", async () => {
    mkdirSync(join(folder, "uidgid.d"));
    onTestFinished(() => rmSync(join(folder, "uidgid.d"), { recursive: true }));
    writeFileSync(join(folder, "uidgid.d/app"), "\ufeffuidgid {\r\nuid: 7\r\n}");
    const { keys, log } = await start(CLEAN);
    expect(keys?.map(([key]) => key)).toContain("uidgid.config.uid.7");
    expect(log).toContain("uidgid.d/app begins with a byte order mark");
  });

  it.each([
    (text: string) => setValue(text, "totem.token", null),
    (text: string) => setValue(text, "totem.token", 5000),
    (text: string) => setValue(text, "quorum.device.model", "net"),
    (text: string) => addNode(text, { name: "n3", addresses: ["192.0.2.3"] }),
    (text: string) => removeNode(text, "n2"),
  ])("an edit keeps a byte order mark, and is otherwise the same: %#", (edit) => {
    for (const text of [CLEAN, `  totem.token: 1000\n${CLEAN}`])
      expect(edit(`\ufeff${text}`)).toBe(`\ufeff${edit(text)}`);
  });

  const utf16 = (text: string) => Buffer.from(text, "utf16le");
  it.each([
    ["UTF-16", utf16(`\ufeff${CLEAN}`)],
    ["UTF-16", utf16(CLEAN).swap16()],
    ["UTF-16", utf16(`\ufeff#${"-".repeat(300)}\n${CLEAN}`)],
    ["a carriage return", Buffer.from(CLEAN.replaceAll("\n", "\r"))],
    ["a carriage return", Buffer.from(`# shop\n${CLEAN.repeat(3)}`.replaceAll("\n", "\r"))],
    ["a byte order mark", Buffer.from(CLEAN.replace("nodelist", "\ufeffnodelist"))],
    ["not UTF-8", Buffer.from(CLEAN.replace("version: ", "version:\u00a0"), "latin1")],
  ])("the error names %s (%#)", async (cause, content) => {
    expect(await start(content)).toEqual({ keys: null, log: expect.stringContaining(cause) });
    expect(await explained(content)).toContain(cause);
  });

  it("names carriage returns that make the whole file one comment, and hides none of the advice", async () => {
    const text = `# shop\n${CLEAN.replace("version: 2", "keyfile: /k")}`.replaceAll("\n", "\r");
    const error = `Give each node a ring0_addr. The comment on line 1 of ${PATH} ends with a carriage return`;
    expect(await start(text)).toEqual({ keys: null, log: expect.stringContaining(error) });
    expect(await explained(text)).toContain(error);
  });

  it("warns of a comment that hides a setting behind a carriage return", async () => {
    const commented = (comment: string) => CLEAN.replace("\n", `\n${comment}\n`);
    const warning = `The comment on line 2 of ${PATH} ends with a carriage return`;
    const text = commented("  # slow\r  token: 5000");
    expect(await start(text)).toEqual({ keys: expect.any(Array), log: expect.stringContaining(warning) });
    expect(await explained(text)).toContain(`warning: ${warning}`);
    expect(await explained(commented("# slow\r  # network\r\r"))).toBe("");
  });

  it("a no-break space is named, wherever it is", async () => {
    await fc.assert(
      fc.asyncProperty(fc.nat(CLEAN.length), async (index) => {
        const { log } = await start(`${CLEAN.slice(0, index)}\u00a0${CLEAN.slice(index)}`);
        expect(log).toContain("a no-break space (U+00A0)");
      }),
    );
  });
});

describe("a value that is misread", () => {
  it.each([
    ["totem.secauth", "On", 'must be one of on, off, but is "On". The default is used instead: off.'],
    ["totem.secauth", "on # required", "includes the text after #"],
    ["totem.secauth", "k".repeat(127), 'must be one of on, off, but is "(hidden)"'],
    ["totem.cluster_name", '"demo"', "is in quotes"],
    ["totem.cluster_name", "“demo”", "is in quotes"],
    ["nodelist.node.1.name", "'n2'", "is in quotes"],
    ["nodelist.node.1.name", "n2\u200b", "contains a zero-width space (U+200B)"],
    ["quorum.device.net.host", '"qnetd"', "is in quotes"],
    ["quorum.auto_tie_breaker_node", "2,1", 'is read as "2", and the rest is ignored'],
    ["resources.system.memory_used.recovery", "Reboot", "must be one of watchdog, quit, reboot"],
  ])("is reported at the start, at a reload and by checkFile: %s: %s", async (key, value, problem) => {
    const content = setValue(CLEAN, key, value);
    const { configuration } = await loadConfig(PATH, { ...HOST, content });
    expect(configuration?.cmap.string(key)).toBe(value);
    const line = configuration?.cmap.position(key)?.line;
    expect(configuration?.valueErrors.join()).toContain(`${key} (${PATH}:${line}) ${problem}`);
    const { files, environment } = await readConfiguration(PATH, { ...HOST, content });
    const reloaded = evaluateReload(files, environment, configuration!).configuration;
    expect(reloaded?.valueErrors).toEqual(configuration?.valueErrors);
    expect(await explained(content)).toContain(`${key} ${problem.split(". ")[0]}`);
  });

  it("no key with a fixed set of values accepts another in silence", async () => {
    const checked = KEY_CATALOGUE.filter(({ choices, path }) => choices && !path.includes("logging_daemon"));
    // The daemon checks the provider when it starts the quorum service.
    for (const { path, choices } of checked.filter(({ path }) => path !== "quorum.provider")) {
      const key = path.replace("interface.", "interface.0.").replace("logger_subsys.", "logger_subsys.CPG.");
      const { log } = await start(
        setValue(CLEAN, key, choices![0]!).replace(new RegExp(`(${path.split(".").at(-1)}: ).*`), "$1Bad"),
      );
      expect(log, key).toMatch(/"Bad"|has no effect/);
    }
  });

  it.each([
    ["quorum.device.heuristics.exec_ping", '"/usr/bin/my check"'],
    ["quorum.auto_tie_breaker_node", "2 1"],
    ["totem.cluster_name", "Müller's 東京"],
  ])("%s: %s is read as it is meant", async (key, value) => {
    const { configuration } = await loadConfig(PATH, { ...HOST, content: setValue(CLEAN, key, value) });
    expect(configuration?.valueErrors).toEqual([]);
  });

  it("is reported in each of several service sections", async () => {
    const text = `${CLEAN}service {\nname: "a"\nqueue: x\u00a0\n}\nservice {\nname: b\nqueue: y\n}\n`;
    for (const report of [(await start(text)).log, await explained(text)]) {
      expect(report).toMatch(/service\.name .*is in quotes/);
      expect(report).toMatch(/service\.queue .*contains a no-break space/);
    }
  });

  it("quotes are named if they keep this host from finding its node", async () => {
    expect((await start(CLEAN.replace("n1", '"n1"'))).log).toContain("nodelist.node.0.name is in quotes");
  });
});

describe("the cluster's key", () => {
  const random = createHash("shake256", { outputLength: 256 }).update("seed").digest();
  const hex = random.toString("hex");
  const withKey = (name: string, value: string) =>
    setValue(setValue(CLEAN, "totem.secauth", "on"), `totem.${name}`, value);

  it.each([
    ["consists of zero bytes", Buffer.alloc(256)],
    ["easy to guess", Buffer.alloc(256, 0xff)],
    ["UTF-16", Buffer.from(hex, "utf16le")],
    ["not completely written", Buffer.from(random).fill(0, 64)],
    ["byte order mark", `\ufeff${hex}`],
    ["CRLF", `${hex}\r\n`],
  ])("is used, with the warning %j", async (flaw, key) => {
    writeFileSync(join(folder, "authkey"), key);
    const text = withKey("keyfile", "authkey");
    expect(await start(text)).toEqual({ keys: expect.any(Array), log: expect.stringContaining(flaw) });
    expect(await explained(text)).toMatch(new RegExp(`^warning: The key in authkey .*${flaw}`));
  });

  it("gives no warning if it is random, even with the bytes of a line end", async () => {
    for (const key of [random, `${hex}\n`, Buffer.concat([Buffer.from("\ufeff\r\n"), random])]) {
      writeFileSync(join(folder, "authkey"), key);
      expect((await start(withKey("keyfile", "authkey"))).log).toBe("");
    }
  });

  it("is checked in totem.key too", async () => {
    expect((await start(withKey("key", "x".repeat(127)))).log).toContain("easy to guess");
    expect((await start(withKey("key", hex.slice(0, 128)))).log).toBe("");
  });
});

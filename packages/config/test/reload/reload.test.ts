import { MAX_VALUE_BYTES } from "@corosync/icmap/internal";
import { describe, expect, it } from "vitest";
import { CS_ERR_INVALID_PARAM, CS_OK, ReloadRefusal } from "../../src/reload/node-reload.ts";
import { printedChange } from "./printed-value.ts";
import { environmentOf, ReloadHarness } from "./reload-harness.ts";

const environment = environmentOf("g1", ["10.66.0.1"]);
const nodeSection = (n: number, address = `10.66.0.${n}`) =>
  `node {\nnodeid: ${n}\nring0_addr: ${address}\n}\n`;

interface Parts {
  totem?: string;
  nodes?: string;
  more?: string;
}

const file = ({ totem = "", nodes = nodeSection(1) + nodeSection(2), more = "" }: Parts = {}) =>
  `totem {\nversion: 2\ntransport: udpu\n${totem}}\nnodelist {\n${nodes}}\n${more}`;

const ERROR_KEY = "config.reload_error_message";
const RESTART_KEY = "config.reload_restart_keys";

/** Records all key changes from now on. */
function events(harness: ReloadHarness): string[] {
  const found: string[] = [];
  const all = { add: true, modify: true, delete: true, prefix: true };
  harness.map.track("", all, (change) => found.push(printedChange(change)));
  return found;
}

/** The key changes of a reload that is refused with this message. */
const refused = (reason: string) => [
  "create> config.totemconfig_reload_in_progress (u8) = 1",
  "create> config.reload_in_progress (u8) = 1",
  `create> ${ERROR_KEY} (str) = ${reason}`,
  `create> config.reload_status (i32) = ${CS_ERR_INVALID_PARAM}`,
  "modify> config.totemconfig_reload_in_progress (u8) = 0",
  "modify> config.reload_in_progress (u8) = 0",
];

it("a reload has five stages: read, compare, prepare, apply, notify", () => {
  const harness = new ReloadHarness(file(), environment);
  const stages = events(harness);
  const { prepare } = harness;
  harness.prepare = (next) => {
    stages.push("prepared");
    const prepared = prepare.call(harness, next);
    return {
      apply: (failed) => {
        stages.push("applied");
        return prepared.apply(failed);
      },
    };
  };
  harness.reload(file({ totem: "join: 60\n" }));
  expect(stages).toEqual([
    "create> config.totemconfig_reload_in_progress (u8) = 1",
    "create> config.reload_in_progress (u8) = 1",
    "prepared",
    "delete> nodelist.local_node_pos (u32) = 0",
    "create> nodelist.local_node_pos (u32) = 0",
    "modify> runtime.config.totem.join (u32) = 60",
    "create> totem.join (u32) = 60",
    "applied",
    `create> config.reload_status (i32) = ${CS_OK}`,
    "modify> config.totemconfig_reload_in_progress (u8) = 0",
    "modify> config.reload_in_progress (u8) = 0",
  ]);
});

describe("an invalid file", () => {
  it.each([
    {
      what: "a value below its limit",
      text: file({ totem: "token: 20\n" }),
      reason:
        "The new configuration was refused: parse error in config: token must be at least 30 ms, but is 20 ms",
    },
    {
      what: "a list without this node",
      text: file({ nodes: nodeSection(2) + nodeSection(3) }),
      reason: "The new configuration was refused: parse error in config: This host is not in the nodelist",
    },
    {
      what: "another id for this node",
      text: file({ nodes: nodeSection(5, "10.66.0.1") + nodeSection(2) }),
      reason:
        "The new configuration was refused: The nodeid of this node cannot change from 1 to 5 while the daemon is running",
    },
    {
      what: "another number for the link of udpu",
      text: file().replaceAll("ring0_", "ring1_"),
      reason:
        "The new configuration was refused: The link number of transport udpu cannot change while the daemon is running",
    },
    {
      what: "a cipher without hash",
      text: file({ totem: "crypto_cipher: aes256\n" }),
      reason:
        "The new encryption settings were refused: crypto_cipher is set, but crypto_hash is none. Encryption needs a hash, such as sha256",
    },
    {
      what: "no nodelist",
      text: "totem {\nversion: 2\ntransport: udp\ninterface {\nringnumber: 0\nbindnetaddr: 10.66.0.0\nmcastaddr: 239.1.1.1\nmcastport: 5405\n}\n}\n",
      reason: expect.stringMatching(/^The new links were refused|^The new configuration was refused/),
    },
  ])("leaves everything as it was: $what", ({ text, reason }) => {
    const harness = new ReloadHarness(file(), environment);
    const found = events(harness);
    const { running } = harness.node;
    expect(harness.reload(text)).toEqual({ ok: false, unapplied: [] });
    expect(harness.logLines.at(-1)).toMatch(/^error {3}\[CFG {3}\] /);
    const said = harness.logLines.at(-1)!.slice("error   [CFG   ] ".length);
    expect(found).toEqual(refused(said));
    expect(said).toEqual(reason);
    expect(harness.applied).toEqual([]);
    expect(harness.node.running).toBe(running);
  });

  it("that cannot be read ends the reload and clears its flag", () => {
    const harness = new ReloadHarness(file(), environment);
    const found = events(harness);
    expect(harness.reload("junk\n").ok).toBe(false);
    const reason =
      "The file was not reloaded: parser error: /etc/corosync/corosync.conf:1: The line needs a colon or a brace";
    expect(found).toEqual(refused(reason).filter((event) => !event.includes("config.reload_in_progress")));
    expect(harness.logLines).toEqual([`error   [CFG   ] ${reason}`]);
  });

  it("is forgotten after a successful reload", () => {
    const harness = new ReloadHarness(file(), environment);
    harness.reload("junk\n");
    expect(harness.reload(file()).ok).toBe(true);
    expect(harness.map.has(ERROR_KEY)).toBe(false);
    expect(harness.map.number("config.reload_status", "i32")).toBe(CS_OK);
  });

  it("includes one whose change cannot be prepared", () => {
    const harness = new ReloadHarness(file(), environment);
    harness.refusal = new ReloadRefusal("crypto", "the key is gone");
    expect(harness.reload(file({ totem: "token: 5000\n" })).ok).toBe(false);
    expect(harness.logLines).toEqual([
      "error   [CFG   ] The new encryption settings were refused: the key is gone",
    ]);
    expect(harness.map.has("totem.token")).toBe(false);
    expect(harness.map.number("runtime.config.totem.token", "u32")).toBe(3000);
  });

  it("rethrows an unexpected error", () => {
    const harness = new ReloadHarness(file(), environment);
    harness.refusal = new TypeError("broken");
    expect(() => harness.reload(file())).toThrow("broken");
  });
});

describe("a setting that cannot change at run time", () => {
  it("is reported to the log and the requester, and the rest is applied", () => {
    const harness = new ReloadHarness(file(), environment);
    const text = file({
      totem: "token: 5000\ncluster_name: other\ninterface {\nlinknumber: 0\nmcastport: 6000\n}\n",
      more: "system {\nipc_socket_dir: /run/other\n}\n",
    });
    const names = ["totem.cluster_name", "system.ipc_socket_dir", "totem.interface.0.mcastport"];
    expect(harness.reload(text)).toEqual({ ok: true, unapplied: [] });
    expect(harness.map.has(ERROR_KEY)).toBe(false);
    expect(harness.map.string(RESTART_KEY)).toBe(names.join(" "));
    expect(harness.logLines).toEqual(
      names.map((name) => `warning [CFG   ] The change of ${name} needs a restart`),
    );
    for (const name of names) expect(harness.map.has(name)).toBe(false);
    expect(harness.node.running).toMatchObject({ clusterName: null, port: 5405 });
    expect(harness.node.running.totem.tokenTimeoutMs).toBe(5000);
  });

  it("includes cluster_uuid, because the files of running services keep their names", () => {
    const harness = new ReloadHarness(file({ totem: "cluster_uuid: 0a\n" }), environment);
    harness.reload(file({ totem: "cluster_uuid: 0b\n" }));
    expect(harness.map.string(RESTART_KEY)).toBe("totem.cluster_uuid");
    expect(harness.map.string("totem.cluster_uuid")).toBe("0a");
  });

  it("keeps its value when its line is removed, which is reported too", () => {
    const harness = new ReloadHarness(file(), environment);
    harness.reload(file().replace("transport: udpu\n", ""));
    expect(harness.node.running.transport).toBe("udpu");
    expect(harness.map.string(RESTART_KEY)).toBe("totem.transport");
    expect(harness.map.has("totem.transport")).toBe(false);
    harness.reload(file());
    expect(harness.map.has(RESTART_KEY)).toBe(false);
    expect(harness.map.string("totem.transport")).toBe("udpu");
  });

  it("includes whether the ring is encrypted, but not how", () => {
    const crypto = (hash: string) => file({ totem: `crypto_hash: ${hash}\n` });
    const bare = new ReloadHarness(file(), environment);
    bare.reload(crypto("sha256"));
    expect(bare.map.string(RESTART_KEY)).toBe("totem.crypto_hash");
    expect(bare.node.running.crypto.hash).toBe("none");
    const sealed = new ReloadHarness(crypto("sha256"), environment);
    expect(sealed.reload(crypto("sha512"))).toEqual({ ok: true, unapplied: [] });
    expect(sealed.node.running.crypto.hash).toBe("sha512");
    sealed.reload(file());
    expect(sealed.map.string(RESTART_KEY)).toBe("totem.crypto_hash");
    expect(sealed.node.running.crypto.hash).toBe("sha512");
  });
});

describe("an applied file", () => {
  it("keeps the old log settings if the new ones are invalid, and reports that", () => {
    const harness = new ReloadHarness(file({ more: "logging {\ndebug: on\n}\n" }), environment);
    const { logging } = harness.node.running;
    const report = harness.reload(file({ totem: "token: 5000\n", more: "logging {\ndebug: much\n}\n" }));
    const text =
      'The log settings were not changed: parse error in config: debug must be on, off or trace, but is "much".';
    expect(report).toEqual({ ok: true, unapplied: [text] });
    expect(harness.logLines).toEqual([`error   [CFG   ] ${text}`]);
    expect(harness.node.running.logging).toBe(logging);
    expect(harness.node.running.totem.tokenTimeoutMs).toBe(5000);
  });

  it("reports failures that occur while it is applied", () => {
    const harness = new ReloadHarness(file(), environment);
    harness.unapplied = ["no socket for 10.66.0.3: ÄNO"];
    const report = harness.reload(file({ nodes: nodeSection(1) + nodeSection(2) + nodeSection(3) }));
    expect(report.unapplied).toEqual(harness.unapplied);
    expect(harness.map.string(ERROR_KEY)).toBe("no socket for 10.66.0.3: ÄNO");
    harness.failed("nor for 10.66.0.4");
    expect(harness.map.string(ERROR_KEY)).toBe("no socket for 10.66.0.3: ÄNO; nor for 10.66.0.4");
    harness.unapplied = [];
    harness.reload(file());
    expect(harness.map.has(ERROR_KEY)).toBe(false);
    harness.failed("nor for 10.66.0.5");
    expect(harness.map.string(ERROR_KEY)).toBe("nor for 10.66.0.5");
  });

  it("does not report late failures of the previous reload", () => {
    const harness = new ReloadHarness(file(), environment);
    harness.reload(file({ nodes: nodeSection(1) + nodeSection(2) + nodeSection(3) }));
    const late = harness.failed;
    harness.reload(file());
    late("no socket");
    expect(harness.map.has(ERROR_KEY)).toBe(false);
  });

  it("reports failures whatever clients store in the key", () => {
    const harness = new ReloadHarness(file(), environment);
    harness.reload(file({ nodes: nodeSection(1) + nodeSection(2) + nodeSection(3) }));
    harness.map.setString(ERROR_KEY, "x".repeat(MAX_VALUE_BYTES));
    harness.failed("no socket");
    expect(harness.map.string(ERROR_KEY)).toBe("no socket");
  });

  it("truncates a long report of failures", () => {
    const harness = new ReloadHarness(file(), environment);
    harness.reload(file());
    harness.failed("no socket");
    harness.failed("y".repeat(20_000));
    expect(harness.map.string(ERROR_KEY)).toBe(
      `no socket; ${"y".repeat(MAX_VALUE_BYTES - "no socket; ".length)}`,
    );
  });

  it("removes the keys that clients have added", () => {
    const harness = new ReloadHarness(file(), environment);
    harness.map.setNumber("totem.token", "u32", 9000);
    harness.map.setString("anything.else", "stays");
    harness.reload(file());
    expect(harness.map.has("totem.token")).toBe(false);
    expect(harness.map.string("anything.else")).toBe("stays");
  });

  it("may move this node to another position in the nodelist", () => {
    const harness = new ReloadHarness(file(), environment);
    harness.reload(file({ nodes: nodeSection(3) + nodeSection(1) }));
    expect(harness.map.number("nodelist.local_node_pos", "u32")).toBe(1);
    expect(harness.node.running.members.map(({ nodeId }) => nodeId)).toEqual([3, 1]);
  });

  it("is compared with the previous one by node id, not by position", () => {
    const harness = new ReloadHarness(
      file({ nodes: nodeSection(1) + nodeSection(2) + nodeSection(3) }),
      environment,
    );
    expect(harness.reload(file({ nodes: nodeSection(1) + nodeSection(3) })).ok).toBe(true);
    expect(harness.reload(file({ nodes: nodeSection(1) + nodeSection(3, "10.66.0.9") })).ok).toBe(false);
    expect(harness.map.string(ERROR_KEY)).toContain(
      "To change the address of node 3, stop that node, remove it",
    );
    expect(harness.logLines).toContain(
      "error   [TOTEM ] Link 0 keeps the address 10.66.0.3, although the file has 10.66.0.9.",
    );
  });
});

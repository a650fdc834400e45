import { readFileSync } from "node:fs";
import type { IcmapChange } from "@corosync/icmap";
import { describe, expect, it } from "vitest";
import { C_RELOAD_BEHAVIOUR } from "../../src/reload/reload-behaviour.ts";
import { printedChange, rawChange } from "./printed-value.ts";
import { environmentOf, ReloadHarness } from "./reload-harness.ts";

function vector(name: string) {
  return JSON.parse(readFileSync(new URL(`../vectors/${name}`, import.meta.url), "utf8"));
}

/** Records the changes under these prefixes from now on. */
function tracked(harness: ReloadHarness, prefixes: readonly string[]): IcmapChange[] {
  const changes: IcmapChange[] = [];
  const events = { add: true, modify: true, delete: true, prefix: true };
  for (const prefix of prefixes) harness.map.track(prefix, events, (change) => changes.push(change));
  return changes;
}

const PREFIXES = [
  "config.",
  "quorum.",
  "nodelist.",
  "totem.",
  "logging.",
  "uidgid.",
  "system.",
  "runtime.config.",
];

interface Situation {
  readonly situation: string;
  readonly old_config: string;
  readonly new_config: string;
  readonly cfgtool: { readonly exit: number };
  readonly log: readonly string[];
  readonly notifications: readonly string[];
}

/** Returns the log lines that the reload itself wrote. The recording also has lines from knet and from the ring. */
const ownLines = ({ log }: Situation) =>
  log.filter((line) => /\[CFG {3}\] (?!Config reload requested)|different address/.test(line));

/** A log line without its prose: the level, the subsystem, and the files, keys, addresses and numbers that it names. */
const facts = (line: string) =>
  line
    .match(/^.*?\]|[\w/]+(?:[./]\w+)+|\d+/g)
    ?.filter((word) => word !== "corosync.conf")
    .sort();

// The recording has only the configuration texts. These situations also need a missing file, which the test simulates.
const REMOVED = "file removed";
const NO_KEY = "encryption switched on, no key file";

describe("reloads of the C daemon (vectors/tools/reload.json)", () => {
  const { records } = vector("reload.json") as { records: Situation[] };

  it.each(records.map((record) => [record.situation, record] as const))("%s", (situation, record) => {
    const noKey = { failed: "open", reason: "No such file or directory" } as const;
    const environment = environmentOf("g1", ["10.66.0.1", "10.66.1.1"], {
      readKeyFile: () => (situation === NO_KEY ? noKey : { lengthBytes: 256 }),
    });
    const harness = new ReloadHarness(record.old_config, environment, C_RELOAD_BEHAVIOUR);
    const changes = tracked(harness, PREFIXES);
    let ok: boolean;
    if (situation === REMOVED) {
      harness.node.begin();
      ok = harness.node.unreadable("Cannot read /etc/corosync/corosync.conf: No such file or directory").ok;
    } else ok = harness.reload(record.new_config).ok;
    // C shows the port of a link only since 3.1.10.
    const shared = changes.filter(({ key }) => !/^runtime\..*\.mcastport$/.test(key));
    expect(shared.map(printedChange)).toEqual(record.notifications);
    expect(harness.logLines.map(facts)).toEqual(ownLines(record).map(facts));
    expect(ok).toBe(record.cfgtool.exit === 0);
    expect(harness.applied).toHaveLength(ok ? 1 : 0);
  });
});

/** The file of node 1 as the recording describes it. */
function file(options: {
  token: number;
  transport?: string;
  name?: string;
  votes?: string;
  quorum?: string;
}) {
  const node = (n: number, more = "") => `node {\nnodeid: ${n}\nring0_addr: 10.65.0.${n}\n${more}}\n`;
  return `totem {
version: 2
cluster_name: ${options.name ?? "gold"}
transport: ${options.transport ?? "udpu"}
token: ${options.token}
}
nodelist {
${node(1)}${node(2, options.votes ?? "")}${node(3)}}
quorum {
provider: corosync_votequorum
${options.quorum ?? ""}}
`;
}

describe("events of reloads of the C daemon (vectors/quorum/reload-cmap-events.json)", () => {
  const { lines } = vector("reload-cmap-events.json") as { lines: string[] };
  const recorded = lines.flatMap((line) => /CMAP.*/.exec(line) ?? []);

  it("come in the same order, with the same bytes", () => {
    const environment = environmentOf("c1", ["10.65.0.1"]);
    const harness = new ReloadHarness(file({ token: 1000 }), environment, C_RELOAD_BEHAVIOUR);
    const changes = tracked(harness, [
      "config.",
      "quorum.",
      "nodelist.",
      "totem.",
      "logging.",
      "runtime.config.",
    ]);
    const changed = { votes: "quorum_votes: 2\n", quorum: "wait_for_all: 1\n" };
    harness.reload(file({ token: 1000 }));
    const second = file({ token: 1500, transport: "udp", name: "silver", ...changed });
    harness.reload(second);
    harness.reload(second);
    harness.reload(second);
    harness.reload(file({ token: 1, ...changed }));
    harness.reload(file({ token: 1000, ...changed, quorum: "wait_for_all: 1\ntwo_node: 1\n" }));
    expect(changes.map(rawChange)).toEqual(recorded);
  });
});

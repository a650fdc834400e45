import { describe, expect, it } from "vitest";
import { evaluate } from "../src/evaluation/evaluate.ts";
import type { Configuration } from "../src/index.ts";
import { parseConfiguration } from "../src/parser/parse-configuration.ts";
import { caseEnvironment } from "./case-environment.ts";
import { caseAccounts, configCases, readVector } from "./config-cases.ts";
import { kindInC } from "./printed-outcome.ts";

interface TimerRow {
  readonly nodes: number;
  readonly conf: Readonly<Record<string, string>>;
  readonly values?: Readonly<Record<string, number>>;
  readonly error?: string;
}

const FIELDS: Readonly<Record<string, keyof Configuration["totem"]>> = {
  token: "tokenTimeoutMs",
  token_retransmit: "tokenRetransmitMs",
  token_retransmits_before_loss_const: "tokenRetransmitsBeforeLossConst",
  token_warning: "tokenWarningPercent",
  hold: "holdMs",
  join: "joinMs",
  consensus: "consensusMs",
  merge: "mergeMs",
  downcheck: "downcheckMs",
};

function evaluated({ nodes, conf }: TimerRow, sections = "") {
  const keys = Object.entries(conf).map(([key, value]) => `${key}: ${value}\n`);
  const list = Array.from({ length: nodes }, (_, index) => {
    return `node {\nring0_addr: 10.66.0.${index + 1}\nnodeid: ${index + 1}\n}\n`;
  });
  const text = `totem {\nversion: 2\ntransport: udpu\n${keys.join("")}${sections}}\nnodelist {\n${list.join("")}}\n`;
  const main = { path: "corosync.conf", content: new TextEncoder().encode(text) };
  const map = parseConfiguration({ main, uidgid: [] }, caseAccounts);
  return evaluate(map, caseEnvironment(configCases[0]!));
}

describe("derived timers", () => {
  const { rows } = readVector<{ rows: readonly TimerRow[] }>("timers.json");

  for (const row of rows) {
    it(`${row.nodes} nodes, ${JSON.stringify(row.conf)}`, () => {
      const { configuration, error } = evaluated(row);
      if (row.values === undefined) {
        expect(error?.code).toBe(kindInC(row.error ?? ""));
        for (const time of row.error?.match(/\d+ ms/g) ?? []) expect(error?.message).toContain(time);
        return;
      }
      for (const [key, value] of Object.entries(row.values)) {
        const field = FIELDS[key] ?? expect.unreachable(`unknown timer ${key}`);
        expect(configuration?.totem[field], key).toBe(value);
      }
    });
  }
});

it.each([
  [{}, 5000],
  [{ quarantine_time: "5000" }, 5000],
  [{ quarantine_time: "0" }, 0],
])("the quarantine time of %j is %i ms", (conf, ms) => {
  expect(evaluated({ nodes: 3, conf }).configuration?.totem.quarantineMs).toBe(ms);
});

it.each([
  ["3000", "", 750],
  ["30000", "", 1000],
  ["30000", "knet_ping_interval: 0", 1000],
  ["30000", "knet_ping_interval: 5000", 5000],
  ["30000", "knet_pong_count: 5", 3000],
])("with a token of %s ms and %j, a link that is down is pinged every %i ms", (token, line, ms) => {
  const { configuration } = evaluated(
    { nodes: 2, conf: { token } },
    `interface {\nlinknumber: 0\n${line}\n}\n`,
  );
  expect(configuration?.links[0]?.knet.downPingIntervalMs).toBe(ms);
});

import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { root } from "./build-distribution.ts";

const RULES = join(root, "apps/tools/prometheus/corosync-alerts.yml");

/** Samples at intervals of 15 s, by series. In promtool's notation, `1x3` is a 1 and three repetitions of it. */
type Samples = Readonly<Record<string, string>>;

const series = (name: string, labels = "") => `${name}{job="corosync",instance="alpha",${labels}}`;
const BETA = 'node_id="2",node="beta"';
const SCRAPED = series("up");
const DAEMON = series("corosync_up");
const QUORATE = series("ha_cluster_corosync_quorate");
const VOTES = series("ha_cluster_corosync_quorum_votes", 'type="total_votes"');
const MEMBER = series("corosync_node_member", BETA);
const QUARANTINED = series("corosync_node_quarantined", BETA);
const TOKENS_LOST = series("corosync_tokens_lost_total");
const TIMEOUTS = series("corosync_consensus_timeouts_total");
const RELOADED = series("corosync_config_last_reload_successful");
const PAUSE_AGE = series("corosync_last_pause_age_seconds");
const RESTART_AGE = series("corosync_unclean_restart_age_seconds");
const CONNECTED = series("corosync_link_connected", `${BETA},link="0"`);
const LOSS = series("corosync_link_loss_ratio", `${BETA},link="0"`);
const QUEUE = series("corosync_link_queue_delay_seconds", `${BETA},link="0"`);
const ROUND_TRIP = series("corosync_link_round_trip_seconds", `${BETA},link="0"`);
const JOBS = 'service_name="jobs"';
const SERVING = series("corosync_service_state", `${JOBS},state="serving"`);
const WAITING = series("corosync_service_state", `${JOBS},state="waiting"`);
const STOPPED = series("corosync_service_state", `${JOBS},state="stopped"`);
const STATE_LOST = series("corosync_service_loss_reported", JOBS);
const STATE_SIZE = series("corosync_service_size_bytes", JOBS);
const BACKLOG = series("corosync_service_consumer_backlog_ratio", `${JOBS},consumer="receipts"`);

/** A quarter of an hour of a healthy cluster, as alpha sees it. */
const HEALTHY: Samples = {
  [SCRAPED]: "1x60",
  [DAEMON]: "1x60",
  [QUORATE]: "1x60",
  [series("ha_cluster_corosync_quorum_votes", 'type="expected_votes"')]: "3x60",
  [VOTES]: "3x60",
  [series("corosync_node_member", 'node_id="1",node="alpha"')]: "1x60",
  [MEMBER]: "1x60",
  [TOKENS_LOST]: "2x60",
  [TIMEOUTS]: "2x60",
  [RELOADED]: "1x60",
  [CONNECTED]: "1x60",
  [LOSS]: "0x60",
  [QUEUE]: "0x60",
  [ROUND_TRIP]: "0.001x60",
  [SERVING]: "1x60",
  [WAITING]: "0x60",
  [STOPPED]: "0x60",
  [STATE_LOST]: "0x60",
  [STATE_SIZE]: "100x60",
  [BACKLOG]: "0.1x60",
  [series("corosync_service_size_limit_bytes", JOBS)]: "1000x60",
};

/** Each fault must raise its alert by the given time, and no other alert at any time. */
const FAULTS: readonly [alert: string, fault: string, time: string, samples: Samples][] = [
  ["CorosyncNoQuorum", "an isolated node", "30s", { [QUORATE]: "0x60", [MEMBER]: "0x60", [VOTES]: "1x60" }],
  [
    "CorosyncNoQuorum",
    "a service that waits for quorum",
    "30s",
    { [QUORATE]: "0x60", [SERVING]: "0x60", [WAITING]: "1x60" },
  ],
  ["CorosyncDown", "a dead daemon", "10m", { [DAEMON]: "0x60" }],
  ["CorosyncDown", "a dead host", "10m", { [SCRAPED]: "0x60", [DAEMON]: "stale" }],
  ["CorosyncNodeMissing", "a dead peer", "10m", { [MEMBER]: "0x60", [VOTES]: "2x60", [CONNECTED]: "0x60" }],
  ["CorosyncVoteMissing", "a dead quorum device", "1m", { [VOTES]: "2x60" }],
  ["CorosyncRingBroke", "a lost token", "15s", { [TOKENS_LOST]: "2 3x59" }],
  ["CorosyncRingBroke", "a consensus timeout", "15s", { [TIMEOUTS]: "2 3x59" }],
  ["CorosyncNodeQuarantined", "an unstable peer", "0s", { [QUARANTINED]: "1 stale" }],
  [
    "CorosyncLinkDown",
    "a dead link that keeps its last measurements",
    "1m",
    { [CONNECTED]: "0x60", [LOSS]: "0.5x60", [QUEUE]: "0.6x60", [ROUND_TRIP]: "0.6x60" },
  ],
  ["CorosyncLinkLossy", "a loss of 6 %", "1m", { [LOSS]: "0.06x60" }],
  ["CorosyncLinkCongested", "a queue on one of two links", "1m", { [QUEUE]: "0.12x60" }],
  ["CorosyncLinkSlow", "a backup on the only link", "45s", { [ROUND_TRIP]: "0.468x60" }],
  ["CorosyncReloadFailed", "a refused file", "1m", { [RELOADED]: "0x60" }],
  ["CorosyncPaused", "a pause", "0s", { [PAUSE_AGE]: "5+15x60" }],
  [
    "CorosyncUncleanRestart",
    "a killed daemon that was restarted at once",
    "0s",
    { [RESTART_AGE]: "5+15x60" },
  ],
  [
    "CorosyncServiceNotServing",
    "a wait for an administrator",
    "2m",
    { [SERVING]: "0x60", [WAITING]: "1x60" },
  ],
  [
    "CorosyncServiceNotServing",
    "a service that changes between two states",
    "2m",
    { [SERVING]: "0x60", [WAITING]: "1x3 0x56", [STOPPED]: "0x3 1x56" },
  ],
  ["CorosyncServiceLostState", "a forced start", "0s", { [STATE_LOST]: "1x60" }],
  ["CorosyncServiceNearSizeLimit", "a state at 81 % of its limit", "5m", { [STATE_SIZE]: "810x60" }],
  ["CorosyncServiceConsumerBehind", "a backlog at 51 % of its limit", "1m", { [BACKLOG]: "0.51x60" }],
];

const HARMLESS: Readonly<Record<string, Samples>> = {
  "a healthy cluster": {},
  "a peer's reboot of nine minutes": {
    [MEMBER]: "0x36 1x23",
    [VOTES]: "2x36 3x23",
    [CONNECTED]: "0x37 1x22",
  },
  "a reboot of nine minutes, which resets the counters": {
    [SCRAPED]: "1 0x34 1x24",
    [DAEMON]: "1 stale _x34 0 1x23",
    [QUORATE]: "1 stale _x35 0 1x22",
    [TOKENS_LOST]: "2 stale _x35 0x23",
    [TIMEOUTS]: "2 stale _x35 0x23",
  },
  "a dead target of another job": { 'up{job="node",instance="alpha"}': "0x60" },
  "a restart of the quorum device": { [VOTES]: "3 2x2 3x56" },
  "a loss of 5 %": { [LOSS]: "0.05x60" },
  "a short burst of loss and delay": { [LOSS]: "0.1x2 0x57", [QUEUE]: "0.6x2 0x57" },
  "one late ping in the first scrape": { [ROUND_TRIP]: "0.9 0.001x59" },
  "a distant site": { [ROUND_TRIP]: "0.1x60" },
  "a reload in progress": { [RELOADED]: "1 0 1x58" },
  "a service that receives its state for 90 s": { [SERVING]: "0x6 1x53" },
  "a state at 80 % of its limit": { [STATE_SIZE]: "800x60" },
  "a state that is large for three minutes": { [STATE_SIZE]: "900x12 100x47" },
  "a pause an hour ago": { [PAUSE_AGE]: "3600+15x60" },
  "an unclean restart an hour ago": { [RESTART_AGE]: "3600+15x60" },
};

/** The check that exactly these alerts have fired up to a time. */
function firedBy(time: string, alerts: readonly string[]) {
  return {
    expr: 'group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))',
    eval_time: time,
    exp_samples: alerts.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
  };
}

/** Runs `promtool test rules` on the healthy cluster, with some of its series replaced. */
function expectPromtoolPasses(samples: Samples, checks: readonly object[]): void {
  const folder = mkdtempSync(join(tmpdir(), "alerts-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const input = Object.entries({ ...HEALTHY, ...samples }).map(([series, values]) => ({ series, values }));
  const tests = [{ interval: "15s", input_series: input, promql_expr_test: checks }];
  const file = join(folder, "test.json");
  writeFileSync(file, JSON.stringify({ rule_files: [RULES], evaluation_interval: "15s", tests }));
  const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", file], { encoding: "utf8" });
  expect(status, stdout + stderr).toBe(0);
}

describe("the alert rules", { timeout: 60_000 }, () => {
  it.each(FAULTS)("raise only %s for %s, within %s", (alert, _fault, time, samples) => {
    expectPromtoolPasses(samples, [firedBy(time, [alert]), firedBy("15m", [alert])]);
  });

  it.each(Object.entries(HARMLESS))("stay silent for %s", (_situation, samples) => {
    expectPromtoolPasses(samples, [firedBy("15m", [])]);
  });

  it("of services name a section of the manual that exists", () => {
    const runbooks = [...readFileSync(RULES, "utf8").matchAll(/runbook: (\S+)#(\S+)/g)];
    expect(runbooks).toHaveLength(3);
    for (const [, page, anchor] of runbooks) {
      const headings = readFileSync(join(root, page!), "utf8").match(/(?<=^#+ ).*/gm)!;
      expect(headings.map((text) => text.toLowerCase().replace(/\W+/g, "-"))).toContain(anchor);
    }
  });

  it("each have a test, and advice in the guide", () => {
    const alerts = new Set(readFileSync(RULES, "utf8").match(/(?<=- alert: )\w+/g));
    const guide = readFileSync(join(root, "docs/administrators/monitoring.md"), "utf8");
    expect(new Set(FAULTS.map(([alert]) => alert))).toEqual(alerts);
    expect(new Set(guide.match(/(?<=^\| `)Corosync\w+/gm))).toEqual(alerts);
  });
});

it("each panel in the dashboard's row of services has data", () => {
  const { panels } = JSON.parse(readFileSync(join(root, "apps/tools/grafana/corosync.json"), "utf8"));
  const row: { panels: { targets: [{ expr: string }] }[] } = panels.at(-1);
  const add = `${JOBS},operation="add"`;
  const rising = [
    series("corosync_service_calls_total", add),
    series("corosync_service_call_errors_total", add),
    series("corosync_service_pending_timers", JOBS),
    series("corosync_service_journal_size_bytes", JOBS),
    ...["0.01", "+Inf"].flatMap((le) => [
      series("corosync_service_call_duration_seconds_bucket", `${add},le="${le}"`),
      series("corosync_service_journal_sync_duration_seconds_bucket", `${JOBS},le="${le}"`),
    ]),
  ];
  const checks = row.panels.map(({ targets: [{ expr }] }) => ({
    expr: `count((${expr.replace(/\$(job|node)/g, ".+").replace("$__rate_interval", "1m")}) > 0)`,
    eval_time: "5m",
    exp_samples: [{ labels: "{}", value: 1 }],
  }));
  expect(checks).toHaveLength(8);
  expectPromtoolPasses(Object.fromEntries(rising.map((name) => [name, "0+5x60"])), checks);
});

import type { MembershipObservation, MembershipRecord } from "@corosync/client";
import { describe, expect, it } from "vitest";
import { parseHistory } from "../src/doctor/ask-daemon.ts";
import { earlierFailures } from "../src/doctor/failure-wording.ts";
import { historyJson } from "../src/quorumtool/history.ts";
import {
  type Change,
  DAY_MS,
  evidenceOf,
  type Histories,
  NO_CARRIER,
  noting,
  ring,
  shifted,
  start,
  whole,
} from "./doctor-histories.ts";
import { checkLine } from "./json-lines.ts";

const BOOT = "0123456789abcdef".repeat(2);
const PORT_CLOSED = { kind: "portClosed", nodeIds: [3], ms: 8000 } as const;
const DELAYED = { kind: "delayed", nodeIds: [3], link: 0, ms: 2800 } as const;
const NO_DEVICE_VOTE = { kind: "quorumLost", withoutDeviceVote: true } as const;
const undecryptable = (nodeId: number) => ({ kind: "undecryptable", nodeIds: [nodeId] }) as const;

/** The whole ring ends after 1000 s, and is formed again after 1020 s. */
const FIRST = whole(4);
const LAST = whole(1020);
const alpha = (change: Change = {}) => [FIRST, ring(1000, [1, 2], { silent: [3], ...change }), LAST];
const alone = (change: Change = {}) => ring(1000, [3], { silent: [1, 2], ...change });
const restart = (nodeId: number, hasEnded: boolean) =>
  ring(1012, [nodeId], {
    joined: [nodeId],
    seen: { kind: "previousExit", code: null, boot: { id: BOOT, hasEnded } },
  });
const [KILLED, REBOOTED] = [restart(3, false), restart(3, true)];
/** Gamma forms a ring of its own, and is fenced. */
const fenced = (seen?: MembershipObservation, first = FIRST) => [
  first,
  alone(seen && { seen }),
  REBOOTED,
  LAST,
];
/** Gamma comes back from the ring that the others have left, this long after its last token. */
const resumed = (ms: number) => [FIRST, ring(1020, [1, 2, 3], { otherRing: [1, 2], joined: [1, 2], ms })];
const pausing = (ms: number, ...seconds: number[]) =>
  seconds.reduce((record, second) => noting(record, second, { kind: "paused", ms }), FIRST);

/** The records pass through the parser, as those of real nodes do. */
function failuresOf(histories: Histories, linkCount = 1) {
  const parsed = Object.entries(histories).map(([id, records]) => {
    checkLine("corosync-quorumtool", historyJson(records));
    return parseHistory(Number(id), records.map((one) => JSON.stringify(one)).join("\n"))!;
  });
  const { settings, ...seen } = evidenceOf({});
  const links = Array.from({ length: linkCount }, () => settings!.links[0]!);
  return earlierFailures({ ...seen, settings: { ...settings!, links }, histories: parsed }, Date.now())
    .failures;
}
const causes = (histories: Histories, linkCount = 1) =>
  failuresOf(histories, linkCount).map(({ cause }) => `${cause.name}: ${cause.text}`);
const evidence = (histories: Histories) =>
  failuresOf(histories).flatMap(({ seen }) => seen.map(({ names, text }) => `${names}: ${text}`));

type Records = readonly MembershipRecord[];

it.each<[incident: string, alpha: Records, gamma: Records, cause: RegExp]>([
  [
    "a host stalls more and more",
    alpha({ seen: DELAYED }),
    [pausing(2500, 960, 970, 985), REBOOTED, LAST],
    /^stalls: the host of gamma kept stalling for up to 2.5 s/,
  ],
  ["that host has a wrong clock", alpha(), shifted([pausing(2500, 970, 985), REBOOTED], DAY_MS), /^stalls/],
  [
    "its clock was corrected after the ring had formed",
    alpha(),
    [{ ...pausing(2500, 970, 985), time: new Date(0) }, REBOOTED],
    /^stalls/,
  ],
  ["it stalled long before it lost power", alpha(), [pausing(2500, 100, 200), REBOOTED], /^host-down/],
  [
    "it had short pauses a minute before a cut",
    alpha(),
    fenced(undefined, pausing(700, 900, 930)),
    /^network/,
  ],
  ["it paused once before it lost power", alpha(), [pausing(900, 985), REBOOTED], /^host-down/],
  [
    "a daemon is suspended",
    alpha(),
    [pausing(28_000, 1019), resumed(28_100)[1]!],
    /^paused: .* gamma.* 28.0 s/,
  ],
  ["it is fenced before it has a new ring", alpha(), [pausing(15_000, 1007), REBOOTED], /^paused/],
  ["an earlier version is suspended", alpha(), fenced({ kind: "paused", ms: 9000 }), /^paused/],
  ["a long pause was over long before a cut", alpha(), fenced(undefined, pausing(5000, 900)), /^network/],
  [
    "a machine is paused with its clocks",
    alpha(),
    resumed(400),
    /^machine-paused: .* probably paused for 27.7 s/,
  ],
  [
    "it forms its own ring afterwards",
    alpha(),
    [FIRST, ring(1018, [3], { silent: [1, 2] }), LAST],
    /^machine-paused/,
  ],
  ["a clock is set back during a cut", alpha(), [FIRST, alone(), ...shifted([LAST], -30_000)], /^network/],
  [
    "a host boots before a long token timeout has ended",
    alpha({ ms: 66_000, seen: { ...PORT_CLOSED, ms: 30_000 } }),
    [FIRST, REBOOTED],
    /^host-down/,
  ],
  [
    "a daemon is killed under that timeout, and its host is fenced",
    alpha({ ms: 66_000, seen: { ...PORT_CLOSED, ms: 60_000 } }),
    [FIRST, REBOOTED],
    /^killed/,
  ],
  [
    "a node gave up its quorum long before it was killed, and had it again",
    alpha({ seen: PORT_CLOSED }),
    [
      noting(noting(FIRST, 50, { kind: "quorumExpired", nodeIds: [3], ms: 3000 }), 51, {
        kind: "quorumRegained",
      }),
      KILLED,
    ],
    /^killed/,
  ],
  [
    "a host with a lossy link loses power",
    alpha({ seen: { kind: "lossy", nodeIds: [3], link: 0, percent: 25 } }),
    [FIRST, REBOOTED],
    /^host-down/,
  ],
  ["a cut ends just before the node has its own ring", alpha(), resumed(27_000), /^network/],
  ["an earlier version has not measured that time", alpha(), resumed(0), /^unknown: no cause was recorded/],
  [
    "a node hears the others for longer than they hear it",
    alpha(),
    [FIRST, alone({ ms: 2200 }), LAST],
    /^network/,
  ],
  [
    "another host takes the address",
    alpha({ seen: PORT_CLOSED }),
    fenced(),
    /^address-taken: another host had the address of gamma/,
  ],
  [
    "the node is reset before it has its own ring",
    alpha({ seen: PORT_CLOSED }),
    [noting(FIRST, 999, { kind: "quorumExpired", nodeIds: [3], ms: 3000 }), REBOOTED],
    /^address-taken/,
  ],
  [
    "a daemon is killed",
    alpha({ seen: PORT_CLOSED }),
    [FIRST, KILLED],
    /^killed: the daemon on gamma was killed/,
  ],
  ["its host is then fenced", alpha({ seen: PORT_CLOSED }), [FIRST, REBOOTED], /^killed/],
  ["it is replaced at once", [FIRST, ring(1000, [1, 2, 3], { otherRing: [3] })], [FIRST, KILLED], /^killed/],
  [
    "a daemon is killed, and an earlier version has not measured how long its port was closed",
    alpha({ seen: { kind: "portClosed", nodeIds: [3] } }),
    [FIRST, KILLED],
    /^killed/,
  ],
  ["a daemon hangs", alpha(), [FIRST, KILLED], /^hung: .* its host kept running/],
  ["a host loses power", alpha(), [FIRST, REBOOTED], /^host-down: the host of gamma/],
  ["the host has no boot id that tells which", alpha(), [FIRST, start(1012, 3)], /^unknown/],
  ["a cut-off daemon is stopped later", alpha(), [FIRST, alone(), start(1012, 3, 0)], /^network/],
  ["a cable is pulled", alpha(), fenced(NO_CARRIER), /^interface: eth0 on gamma had no carrier/],
  [
    "it is plugged in again",
    alpha(),
    fenced({ kind: "carrierLost", link: 0, device: "eth0", ms: 7000 }),
    /^interface: eth0 on gamma lost its carrier for a short time/,
  ],
  ["only a survivor has a dead interface", alpha({ seen: NO_CARRIER }), [FIRST, REBOOTED], /^host-down/],
  [
    "a backup fills the link",
    alpha({ seen: DELAYED }),
    fenced(),
    /^delay: link 0 between gamma and the other nodes/,
  ],
  [
    "late answers are all that is known",
    alpha({ seen: DELAYED }),
    [FIRST, REBOOTED],
    /^delay: .*either the host/,
  ],
  [
    "the link loses packets",
    alpha({ seen: { kind: "lossy", nodeIds: [3], link: 0, percent: 70 } }),
    fenced(),
    /^packet-loss: .*70 %/,
  ],
  ["a disk stalls", alpha(), fenced(undefined, noting(FIRST, 995, { kind: "diskStalled" })), /^disk/],
  [
    "a machine is restored",
    alpha(),
    [FIRST, ring(1000, [3], { leftBehind: [1, 2], cause: "restored" })],
    /^restored/,
  ],
  [
    "a node misses messages",
    alpha(),
    [FIRST, ring(1000, [3], { leftBehind: [1, 2], cause: "failedToReceive" })],
    /^missed-messages/,
  ],
  [
    "a host cannot send",
    alpha(),
    [FIRST, ring(1000, [3], { oneWayLink: [1, 2] })],
    /^unheard: the packets from gamma/,
  ],
  [
    "a host cannot receive",
    [FIRST, ring(1000, [1, 2], { oneWayLink: [3] })],
    fenced(),
    /^deaf: the packets to gamma/,
  ],
  ["one path fails", [FIRST, ring(1000, [1, 2], { partialPartition: [3] })], fenced(), /^partial-partition/],
  ["a node is quarantined", [FIRST, ring(1000, [1, 2], { quarantined: [3] })], fenced(), /^unstable/],
  [
    "both sides hear nothing",
    alpha(),
    fenced(),
    /^network: the network between gamma and the other nodes failed/,
  ],
])("names the cause if %s", (_, first, third, cause) => {
  expect(causes({ 1: first, 3: third })).toEqual([expect.stringMatching(cause)]);
});

it("names the node that had a daemon killed", () => {
  const started = ring(1012, [3], { joined: [3], seen: { kind: "previousExit", code: 255, killedBy: 2 } });
  const histories = { 1: alpha({ seen: PORT_CLOSED }), 3: [FIRST, started] };
  expect(causes(histories)).toEqual([
    "kill-request: the daemon on gamma was killed at the request of a program on beta, such as corosync-cfgtool -k",
  ]);
  expect(evidence(histories)).toContain(
    "gamma: the daemon started; the previous daemon was killed at the request of beta",
  );
});

it("draws no conclusion from the silence that one side has recorded", () => {
  for (const histories of [{ 1: alpha() }, { 3: fenced() }])
    expect(causes(histories)).toEqual(["unknown: no cause was recorded"]);
});

it("blames a host that no node heard, but not one that a single node did not hear", () => {
  const gamma = (change: Change) => causes({ 3: [FIRST, ring(1000, [3], change)] });
  expect(gamma({ oneWayLink: [1, 2] })).toEqual([expect.stringMatching(/^unheard/)]);
  expect(gamma({ oneWayLink: [1], silent: [2] })).not.toEqual([expect.stringMatching(/^unheard/)]);
});

it("does not blame one dead link of two", () => {
  expect(causes({ 1: alpha(), 3: fenced(NO_CARRIER) }, 2)).toEqual([expect.stringMatching(/^network/)]);
});

it("does not blame one slow link of two for a host that has died", () => {
  expect(causes({ 1: alpha({ seen: DELAYED }), 3: [FIRST, REBOOTED] }, 2)).toEqual([
    expect.stringMatching(/^host-down/),
  ]);
});

it("does not blame the survivor of two nodes for the death of the other", () => {
  const pair = ring(4, [1, 2], { joined: [2] });
  const survivor = [pair, ring(1000, [1], { silent: [2], seen: NO_CARRIER })];
  expect(causes({ 1: survivor, 2: [pair, restart(2, true)] })).toEqual([
    expect.stringMatching(/^host-down: .* beta/),
  ]);
  const busy = [990, 995].reduce(
    (record, second) => noting(record, second, { kind: "paused", ms: 700 }),
    pair,
  );
  expect(causes({ 1: [busy, ring(1000, [1], { silent: [2] })] })).toEqual([
    expect.stringMatching(/^unknown/),
  ]);
});

it("names all nodes that have the same fault", () => {
  const lone = (id: number) => [
    FIRST,
    ring(1000, [id], { silent: [1, 2, 3].filter((one) => one !== id), seen: NO_CARRIER }),
  ];
  expect(causes({ 1: lone(1), 2: lone(2), 3: lone(3) })).toEqual([
    "interface: eth0 on alpha, beta and gamma had no carrier",
  ]);
});

it("does not blame a pause again for the next failure", () => {
  const again = [...alpha(), ring(1040, [1, 2], { silent: [3] })];
  const gamma = [
    pausing(28_000, 1019),
    resumed(28_100)[1]!,
    { ...REBOOTED, ringId: { representative: 3, sequence: 1044 } },
  ];
  expect(failuresOf({ 1: again, 3: gamma }).map(({ cause }) => cause.name)).toEqual(["paused", "host-down"]);
});

it("says whether the host kept running, and names the boot in which the daemon died", () => {
  const started = (last: MembershipRecord) => evidence({ 1: alpha(), 3: [FIRST, last] })[1];
  expect(started(KILLED)).toContain(`the host kept running (journalctl -b ${BOOT} -e)`);
  expect(started(REBOOTED)).toContain(`the host has booted since (journalctl -b ${BOOT} -e)`);
  expect(failuresOf({ 1: alpha(), 3: [FIRST, REBOOTED] })[0]?.text).toContain("returned after a reboot");
});

it("prints no boot id that is not one", () => {
  const text = [FIRST, REBOOTED].map((one) => JSON.stringify(one)).join("\n");
  expect(parseHistory(3, text.replace(BOOT, "not an id"))?.records[1]?.observations).toEqual([]);
});

describe("a loss of quorum without a failure of the ring", () => {
  const stopped = ring(100, [1, 2], { shutDown: [3] });
  const reset = (last: MembershipRecord) => ({ 1: [FIRST, last, restart(1, true)] });

  it("is put down to the quorum device, and not to an earlier stop", () => {
    expect(causes(reset(noting(stopped, 1000, NO_DEVICE_VOTE)))).toEqual([
      "no-quorum: alpha lost quorum, because the quorum device gave no vote",
    ]);
  });

  it("is put down to the missing votes without a device", () => {
    expect(causes(reset(noting(stopped, 100, { kind: "quorumLost" })))[0]).toContain("too few votes");
  });

  it("is not the cause of a restart hours later", () => {
    const records = [
      FIRST,
      noting(stopped, 100, { kind: "quorumLost" }),
      ...shifted([restart(1, false)], DAY_MS / 2),
    ];
    expect(causes({ 1: records })).toEqual([expect.stringMatching(/^hung/)]);
  });

  it("is no cause once quorum has returned", () => {
    const regained = noting(noting(stopped, 500, NO_DEVICE_VOTE), 510, { kind: "quorumRegained" });
    expect(causes(reset(regained))).toEqual([expect.stringMatching(/^host-down/)]);
  });
});

it("shows that the quorum device failed together with a node", () => {
  expect(evidence({ 1: alpha({ seen: NO_DEVICE_VOTE }) })).toContain(
    "alpha: quorum was lost; the quorum device gave no vote",
  );
});

describe("a wrong key", () => {
  const WRONG_KEY = expect.stringMatching(/^wrong-key: the key, cipher or hash of gamma differed from/);
  const refusing = (records: Records, second: number) =>
    records.with(1, noting(records[1]!, second, undecryptable(3)));
  const refused = (started: MembershipRecord) =>
    noting(noting(started, 1014, undecryptable(1)), 1015, undecryptable(2));

  it("is listed once if a node starts with it after a shutdown", () => {
    const survivor = refusing([FIRST, ring(1000, [1, 2], { shutDown: [3] }), LAST], 1014);
    const histories = { 1: survivor, 2: survivor, 3: [FIRST, refused(start(1012, 3, 0)), LAST] };
    expect(failuresOf(histories)).toMatchObject([{ text: "gamma could not join alpha and beta" }]);
    expect(causes(histories)).toEqual([WRONG_KEY]);
  });

  it("is put down to the node that has just started", () => {
    const pair = ring(4, [1, 3], { joined: [3] });
    const newcomer = [pair, noting(start(1012, 3, 0), 1014, undecryptable(1))];
    expect(causes({ 1: refusing([pair, ring(1000, [1], { shutDown: [3] })], 1015), 3: newcomer })).toEqual([
      WRONG_KEY,
    ]);
    expect(causes({ 3: [FIRST, refused(start(1012, 3, 0))] })).toEqual([WRONG_KEY]);
  });

  it("is listed after the failure from which the node has come back with it", () => {
    expect(causes({ 1: refusing(alpha(), 1014), 3: [FIRST, refused(REBOOTED)] })).toEqual([
      expect.stringMatching(/^host-down/),
      WRONG_KEY,
    ]);
  });

  it("is the cause of the failure if a running node has changed to it", () => {
    expect(causes({ 1: refusing(alpha(), 1002), 3: [FIRST, alone(), LAST] })).toEqual([WRONG_KEY]);
  });

  it("is not the cause of a failure long before", () => {
    expect(causes({ 1: refusing(alpha(), 2000), 3: [FIRST, alone()] })).toEqual([
      expect.stringMatching(/^network/),
      WRONG_KEY,
    ]);
  });
});

describe("a fault of paths", () => {
  const LOSSY = { kind: "lossy", nodeIds: [3], link: 0, percent: 70 } as const;
  const alsoToBeta = (seen: typeof DELAYED | typeof LOSSY) =>
    alpha({ seen }).with(1, noting(alpha({ seen })[1]!, 1000, { ...seen, nodeIds: [2] }));
  const gamma = (change: Change) => [FIRST, ring(1000, [3], change)];
  /** Alpha loses gamma, and beta a few seconds later. */
  const inSteps = (change: Change) => [FIRST, ring(1000, [1, 2], change), ring(1005, [1], { silent: [2] })];

  it.each<[incident: string, Histories, name: string]>([
    ["the remaining nodes answered each other late too", { 1: alsoToBeta(DELAYED), 3: fenced() }, "delay"],
    ["they lost packets too", { 1: alsoToBeta(LOSSY), 3: fenced() }, "packet-loss"],
    [
      "they lost each other too",
      { 1: inSteps({ silent: [3] }), 3: gamma({ oneWayLink: [1, 2] }) },
      "unheard",
    ],
    ["the ring fell apart after a one-way path", { 1: inSteps({ oneWayLink: [3] }) }, "deaf"],
    ["the ring fell apart after a quarantine", { 1: inSteps({ quarantined: [3] }) }, "unstable"],
    [
      "the ring fell apart after a partial partition",
      { 1: inSteps({ partialPartition: [3] }) },
      "partial-partition",
    ],
    [
      "late answers concern several suspects",
      { 1: [FIRST, ring(1000, [1], { oneWayLink: [2, 3], seen: DELAYED })] },
      "delay",
    ],
    [
      "the other nodes left no record",
      { 3: gamma({ leftBehind: [1, 2], cause: "failedToReceive" }) },
      "missed-messages",
    ],
  ])("names no host, but the switch, if %s", (_, histories, name) => {
    const [first] = failuresOf(histories);
    const text = expect.stringMatching(/between the nodes.*a switch may be the cause$/);
    expect(first?.cause).toEqual({ name, nodeIds: [1, 2, 3], text });
  });

  it.each<Histories>([
    { 1: alpha(), 3: gamma({ oneWayLink: [1], partialPartition: [2] }) },
    { 1: [FIRST, ring(1000, [1, 2], { oneWayLink: [3] })], 3: gamma({ silent: [1], partialPartition: [2] }) },
  ])("does not blame a host for a one-way path if another of its paths worked (%#)", (histories) => {
    expect(causes(histories)).toEqual([
      "partial-partition: only some of the network paths between gamma and the other nodes worked",
    ]);
  });

  it("names both nodes of a pair, which has no other paths", () => {
    const pair = ring(4, [1, 2], { joined: [2] });
    expect(causes({ 1: [pair, ring(1000, [1], { oneWayLink: [2] })] })).toEqual([
      "unheard: some network paths between alpha and beta worked in only one direction; a switch may be the cause",
    ]);
  });

  it("names a host that heard all nodes while none heard it, even without their records", () => {
    expect(failuresOf({ 3: gamma({ oneWayLink: [1, 2] }) })[0]?.cause.nodeIds).toEqual([3]);
  });
});

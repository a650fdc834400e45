import { Violation } from "../checkers/violation.ts";
import type { Fault } from "./fault.ts";
import { FAULT_MS, runScenario, type Scenario, type ScenarioOutcome } from "./scenario.ts";

/** A scenario and what must hold in it (spec totem 19). Times count from the fault, in milliseconds. */
export interface FailureScenario extends Scenario {
  readonly title: string;
  /** F1: the longest stall, and the longest median delay. */
  readonly stallMaxMs?: number;
  readonly medianDelayMaxMs?: number;
  /** F1: the longest stall on a node that has been left alone. */
  readonly aloneStallMaxMs?: number;
  /** F2: no node installs a ring before this time. */
  readonly sameRingForMs?: number;
  /** F2: the first sender installs no ring after this time. */
  readonly settledAfterMs?: number;
  /** F3: these nodes install a ring without the others before any of the others goes on without them. */
  readonly noticesFirst?: readonly number[];
  /** F3: the longest time for which an excluded node is still quorate. */
  readonly bothQuorateMaxMs?: number;
  /** F4: the most token retransmissions, as a fraction of all tokens. */
  readonly retransmissionsMax?: number;
  /** F4: the most packets that a node sends, on average. */
  readonly packetsMax?: number;
  /** F5: texts that a log must contain, and texts that none may contain. */
  readonly logged?: readonly string[];
  readonly notLogged?: readonly string[];
}

const PERMANENT = { atMs: FAULT_MS, forMs: 1e9 };
const WHOLE_RUN = Number.POSITIVE_INFINITY;
const ALL = [1, 2, 3];
/** The token timeout of three nodes, less the longest hold that may precede a fault. */
const TOKEN_MS = 3650 - 685;
const SILENCE = { failureTimeoutMs: 800 };
const REFUSED = "its host reports that the port is closed";
const SMALLER_PATH = "link: 0 from 1446";

const kill = (node: number, laterMs = 0): Fault => ({
  kind: "kill",
  node,
  ...PERMANENT,
  atMs: FAULT_MS + laterMs,
});
const cutOff = (...nodes: number[]): Fault => ({ kind: "partition", sides: [nodes], ...PERMANENT });
const cut = (from: number, to: number): Fault => ({ kind: "cut", from: [from], to: [to], ...PERMANENT });
const pause = (node: number, forMs: number): Fault => ({ kind: "pause", node, atMs: FAULT_MS, forMs });
const lose = (link: number, nodes: readonly number[], loss: number): Fault => ({
  kind: "link",
  link,
  nodes,
  loss,
  ...PERMANENT,
});
const reject = (from: readonly number[], to: readonly number[], link: number | null = null): Fault => ({
  kind: "reject",
  from,
  to,
  link,
  ...PERMANENT,
});

/** The scenarios that need no particular transport. */
function onAnyTransport(links: number): readonly FailureScenario[] {
  const scenarios: readonly FailureScenario[] = [
    ...[1, 3].map((node) => ({
      title: `the daemon of node ${node} is killed`,
      faults: [kill(node)],
      seconds: 2,
      senders: [2],
      stallMaxMs: 200,
      logged: [REFUSED],
    })),
    {
      title: "a daemon is killed while long messages use up the rate limit of ICMP",
      faults: [kill(3)],
      seconds: 1,
      messageBytes: 20_000,
      stallMaxMs: 200,
    },
    {
      title: "one of 16 daemons is killed",
      nodeCount: 16,
      faults: [kill(9)],
      seconds: 1,
      sendIntervalMs: 50,
      // A node that is alive could take the token for held during two intervals.
      stallMaxMs: 250 + 2 * 50,
    },
    {
      title: "a daemon is killed, and only one survivor is ours",
      nodeCount: 4,
      profile: { cNodes: 3 },
      senders: [4],
      faults: [kill(2)],
      seconds: 2,
      stallMaxMs: 200,
    },
    {
      title: "a second daemon is killed while the first is being verified",
      nodeCount: 5,
      faults: [kill(4), kill(2, 100)],
      seconds: 2,
      stallMaxMs: 450,
    },
    {
      title: "a daemon of an idle ring is killed",
      faults: [kill(3)],
      seconds: 6,
      sendIntervalMs: 5010,
      senders: [2],
      stallMaxMs: 1100,
    },
    {
      title: "a host goes silent, without a failure timeout",
      faults: [cutOff(3)],
      seconds: 9,
      sameRingForMs: 8000,
      stallMaxMs: 8100,
    },
    {
      title: "a host goes silent, with a failure timeout",
      profile: SILENCE,
      faults: [cutOff(3)],
      seconds: 2,
      sameRingForMs: 700,
      stallMaxMs: 860,
      noticesFirst: [3],
      logged: ["failure_timeout expired"],
    },
    ...[0, 50, 100, 150].map((laterMs) => ({
      title: `two of five hosts of an idle ring are cut off after ${laterMs} ms`,
      nodeCount: 5,
      profile: SILENCE,
      faults: [{ ...cutOff(1, 4), atMs: FAULT_MS + laterMs }],
      seconds: 2,
      sendIntervalMs: 1e6,
      noticesFirst: [1, 4],
    })),
    {
      title: "a host goes silent, and a C member has no failure timeout",
      profile: { ...SILENCE, cNodes: 1 },
      senders: [2],
      faults: [cutOff(3)],
      seconds: 9,
      sameRingForMs: 8000,
    },
    ...[
      { from: [1, 2], to: [3] },
      { from: [3], to: [1, 2] },
    ].map((sides) => ({
      title: `with a failure timeout, nothing from ${sides.from} reaches ${sides.to}`,
      profile: SILENCE,
      faults: [{ kind: "cut", ...sides, ...PERMANENT } as const],
      seconds: 8,
      settledAfterMs: 3000,
      noticesFirst: [3],
    })),
    {
      title: "a second host is cut off while the first is leaving",
      nodeCount: 5,
      profile: SILENCE,
      faults: [cutOff(5), { ...cutOff(4, 5), atMs: FAULT_MS + 750 }],
      seconds: 3,
      noticesFirst: [4, 5],
    },
    {
      title: "a node restarts while another receives nothing",
      nodeCount: 5,
      profile: { ...SILENCE, jitterMs: 10, ringIdWriteMs: 30 },
      faults: [
        { kind: "cut", from: [2, 3, 4, 5], to: [1], atMs: FAULT_MS + 57, forMs: 900 },
        { kind: "leave", node: 5, atMs: FAULT_MS + 15, forMs: 300 },
      ],
      senders: [3],
      sendIntervalMs: 100,
      seconds: 8,
      stallMaxMs: 5000,
    },
    {
      title: "two hosts are cut off, and one of them dies before they have a ring",
      nodeCount: 5,
      profile: SILENCE,
      faults: [cutOff(4, 5), { kind: "crash", node: 5, forgets: false, ...PERMANENT, atMs: FAULT_MS + 600 }],
      seconds: 3,
      noticesFirst: [4],
    },
    ...[
      [3, 10],
      [5, 5],
      [16, 3],
    ].map(([nodeCount, packetMs]) => ({
      title: `one of ${nodeCount} nodes begins to take ${packetMs} ms for each packet`,
      nodeCount: nodeCount!,
      faults: [{ kind: "slow", node: 3, packetMs: packetMs!, ...PERMANENT } as const],
      seconds: 10,
      sendIntervalMs: 100,
      senders: [2],
      sameRingForMs: WHOLE_RUN,
      stallMaxMs: 400,
    })),
    ...[1, 4].flatMap((node) =>
      [-500, 10, 2000].map((laterMs) => ({
        title: `node ${node} is cut off, and ${laterMs} ms later another daemon is killed and restarts at once`,
        nodeCount: 4,
        profile: { trustPortUnreachable: 0 },
        faults: [cutOff(node), { ...kill(2, laterMs), forMs: 300 }],
        seconds: 12,
        senders: [3],
        sendIntervalMs: 700,
        bothQuorateMaxMs: 4300,
      })),
    ),
    {
      title: "a representative is cut off while it holds the token, and then has a message",
      profile: { trustPortUnreachable: 0 },
      faults: [{ ...cutOff(1), atMs: FAULT_MS + 1 }],
      seconds: 9,
      sendIntervalMs: 5300,
      bothQuorateMaxMs: 20,
    },
    {
      title: "a node pauses for less than the failure timeout",
      profile: SILENCE,
      faults: [pause(3, 700)],
      seconds: 3,
      sameRingForMs: WHOLE_RUN,
    },
    {
      title: "all nodes pause for longer than the failure timeout, and resume one after the other",
      profile: SILENCE,
      faults: [
        pause(3, 1700),
        { ...pause(1, 1450), atMs: FAULT_MS + 100 },
        { ...pause(2, 1500), atMs: FAULT_MS + 100 },
      ],
      seconds: 3,
      sameRingForMs: WHOLE_RUN,
    },
    ...ALL.flatMap((one) =>
      ALL.filter((other) => other !== one).flatMap((other) => {
        const [there, back] = [cut(one, other), cut(other, one)];
        const third = 6 - one - other;
        return (one < other ? [[there], [there, back]] : [[there]]).map((faults) => ({
          title: `with a failure timeout, node ${one} does not reach node ${other}${faults.length > 1 ? " or the reverse" : ""}`,
          profile: SILENCE,
          faults,
          seconds: 8,
          senders: [third],
          sameRingForMs: 800,
          stallMaxMs: 2 * 800,
          settledAfterMs: 4 * 800,
          bothQuorateMaxMs: 10,
        }));
      }),
    ),
    {
      title:
        "with a failure timeout, node 1 sends, and does not reach node 3, which never gets the token from it",
      profile: SILENCE,
      faults: [cut(1, 3)],
      seconds: 8,
      // Over knet the link goes down in both directions, and node 3 is excluded.
      senders: links === 0 ? [1, 3] : [1],
      stallMaxMs: 2 * 800,
    },
    ...ALL.map((one) => {
      const next = (one % ALL.length) + 1;
      return {
        title: `nodes ${one} and ${next} do not reach each other, and the programs of the excluded one go on`,
        faults: [cut(one, next), cut(next, one)],
        seconds: 16,
        senders: ALL,
        sendIntervalMs: 200,
        aloneStallMaxMs: 10,
        bothQuorateMaxMs: 10,
      };
    }),
    {
      title: "a node stops receiving, and another is cut off as the first is excluded",
      nodeCount: 5,
      profile: { trustPortUnreachable: 0 },
      faults: [
        { kind: "cut", from: [1, 2, 3, 5], to: [4], ...PERMANENT },
        { ...cutOff(3), atMs: FAULT_MS + 8000 },
      ],
      seconds: 25,
      bothQuorateMaxMs: 500,
    },
    ...[[3], [2, 3]].map((far) => ({
      title: `with a failure timeout, messages of 1 MB go to node ${far.join(" and ")} behind 10 Mbit/s`,
      profile: SILENCE,
      sites: {
        nodes: [ALL.filter((id) => !far.includes(id)), far],
        lines: [{ between: [0, 1], delayMs: 1, megabitsPerSecond: 10 } as const],
      },
      faults: [],
      seconds: 15,
      sendIntervalMs: 6000,
      messageBytes: 1_000_000,
      sameRingForMs: WHOLE_RUN,
      stallMaxMs: 1000 * far.length,
    })),
    {
      title: "a firewall rejects all packets between two nodes that a third one hears",
      faults: [reject([2], [3]), reject([3], [2])],
      seconds: 3,
      sameRingForMs: TOKEN_MS,
    },
    ...[10, 5010, 1e6].map((sendIntervalMs) => ({
      title: `a firewall rejects all packets to a node of a ring with a message every ${sendIntervalMs} ms, and lets its own pass`,
      faults: [reject(ALL, [3])],
      seconds: 3,
      sendIntervalMs,
      sameRingForMs: TOKEN_MS,
    })),
    {
      title: "a firewall rejects all packets to and from a node, which gives up at the same time",
      faults: [reject(ALL, [3]), reject([3], ALL)],
      seconds: 1,
      stallMaxMs: 200,
      logged: [`node 1, node 2 did not answer (${REFUSED})`],
    },
    {
      title: "the network has a delay of 50 ms",
      profile: { ...SILENCE, delayMs: 50, jitterMs: 2 },
      faults: [],
      seconds: 60,
      sendIntervalMs: 200,
      sameRingForMs: WHOLE_RUN,
      retransmissionsMax: 0.01,
    },
    {
      title: "the delay of the network jumps to 50 ms",
      faults: [{ kind: "network", delayMs: 50, ...PERMANENT }],
      seconds: 120,
      sendIntervalMs: 200,
      sameRingForMs: WHOLE_RUN,
      retransmissionsMax: 0.1,
    },
    {
      title: "the network loses 5 % and has 100 ms of jitter",
      profile: SILENCE,
      faults: [{ kind: "network", loss: 0.05, jitterMs: 100, ...PERMANENT }],
      seconds: 120,
      sendIntervalMs: 500,
      sameRingForMs: WHOLE_RUN,
    },
    {
      title: "the network loses 20 %, which must not inflate the estimate of a rotation",
      faults: [{ kind: "network", loss: 0.2, ...PERMANENT }],
      seconds: 30,
      sendIntervalMs: 20,
      sameRingForMs: WHOLE_RUN,
      medianDelayMaxMs: 20,
    },
  ];
  const name = links === 0 ? "udpu" : "knet";
  return scenarios.map((one) => ({
    ...one,
    title: `${name}: ${one.title}`,
    profile: { links, trustPortUnreachable: 1, ...one.profile },
  }));
}

/** In the simulator, the link with the higher number is preferred. */
const ON_LINKS: readonly FailureScenario[] = [
  {
    title: "knet: 16 slow nodes are offered far more than they can carry",
    nodeCount: 16,
    profile: { links: 1, tokenTimeoutMs: 1000, packetMs: 1 },
    faults: [],
    seconds: 2,
    senders: Array.from({ length: 16 }, (_, i) => i + 1),
    sendIntervalMs: 100,
    messageBytes: 20_000,
    sameRingForMs: WHOLE_RUN,
  },
  ...[ALL, [1], [2], [3]].map((nodes) => ({
    title: `knet: the preferred link of ${nodes.length > 1 ? "all nodes" : `node ${nodes}`} is cut`,
    profile: { links: 2 },
    faults: [lose(1, nodes, 1)],
    seconds: 4,
    sameRingForMs: WHOLE_RUN,
    stallMaxMs: 200,
  })),
  {
    title: "knet: the preferred link loses 20 %",
    profile: { links: 2 },
    faults: [lose(1, [3], 0.2)],
    seconds: 30,
    messageBytes: 3000,
    sameRingForMs: WHOLE_RUN,
    stallMaxMs: 200,
    retransmissionsMax: 0.005,
    logged: ["host: 3 link: 1 has lost", "host: 3 (passive) best link: 0"],
    notLogged: ["best link: 1", SMALLER_PATH],
  },
  {
    title: "knet: the only link loses 20 %, which is not mistaken for a smaller path MTU",
    profile: { links: 1 },
    faults: [lose(0, ALL, 0.2)],
    seconds: 30,
    messageBytes: 3000,
    sendIntervalMs: 100,
    notLogged: [SMALLER_PATH],
  },
  {
    title: "knet: a firewall rejects all packets on the preferred link",
    profile: { links: 2 },
    faults: [reject(ALL, ALL, 1)],
    seconds: 4,
    sameRingForMs: WHOLE_RUN,
    stallMaxMs: 20,
  },
  {
    title: "knet: a node pauses, and a firewall has long rejected its spare link",
    profile: { links: 2 },
    faults: [{ ...reject(ALL, ALL, 0), atMs: 5000 }, pause(3, 3000)],
    seconds: 5,
    sameRingForMs: WHOLE_RUN,
  },
  {
    title: "knet: the only link loses 10 % of the datagrams of long messages",
    profile: { links: 1 },
    faults: [lose(0, [3], 0.1)],
    seconds: 20,
    messageBytes: 60_000,
    sendIntervalMs: 200,
    senders: [3],
    sameRingForMs: WHOLE_RUN,
    stallMaxMs: 250,
    notLogged: [SMALLER_PATH],
  },
];

/** In a large ring, joins, probes and tests of the path MTU do not go from all to all. */
function inLargeRing(): readonly FailureScenario[] {
  const all = Array.from({ length: 16 }, (_, i) => i + 1);
  const scenarios: readonly FailureScenario[] = [
    {
      title: "one stops and returns while all are slow",
      profile: { packetMs: 1 },
      faults: [{ kind: "leave", node: 16, atMs: FAULT_MS, forMs: 1000 }],
      seconds: 3,
      stallMaxMs: 600,
      packetsMax: 600,
    },
    {
      title: "one is killed",
      faults: [kill(16)],
      seconds: 8,
      stallMaxMs: 6700,
      // Stability probes take 50 a second during the stall.
      packetsMax: 950 + 6 * 50,
    },
    {
      title: "a firewall rejects all packets to one, and lets its own pass",
      profile: { trustPortUnreachable: 1 },
      faults: [reject(all, [9])],
      seconds: 2,
      sameRingForMs: WHOLE_RUN,
    },
    {
      title: "the preferred link of all is cut",
      profile: { links: 2 },
      faults: [lose(1, all, 1)],
      seconds: 1,
      senders: [2, 7, 12],
      sameRingForMs: WHOLE_RUN,
      stallMaxMs: 400,
    },
    {
      title: "the path to one begins to drop long datagrams",
      faults: [{ kind: "link", link: 0, nodes: [9], passesBytes: 1000, ...PERMANENT }],
      seconds: 1,
      senders: [2, 9],
      messageBytes: 2000,
      sameRingForMs: WHOLE_RUN,
      stallMaxMs: 800,
    },
    ...[
      [cut(13, 14), cut(14, 13)],
      [cut(2, 3), cut(3, 2), cut(10, 14), cut(14, 10)],
    ].map((faults) => ({
      title: `${faults.length} of them do not reach one other`,
      faults,
      seconds: 9,
      bothQuorateMaxMs: 10,
    })),
  ];
  return scenarios.map((one) => ({
    nodeCount: all.length,
    senders: [2],
    sendIntervalMs: 200,
    ...one,
    title: `16 nodes: ${one.title}`,
    profile: { links: 1, tokenTimeoutMs: 3000, ...one.profile },
  }));
}

/** The faults that the failure detector, the retransmission of tokens and the choice of links must cope with. */
export const FAILURE_SCENARIOS: readonly FailureScenario[] = [
  ...onAnyTransport(0),
  ...onAnyTransport(2),
  ...ON_LINKS,
  ...inLargeRing(),
];

/**
 * Runs a scenario and checks its properties.
 * @throws Violation
 */
export async function checkScenario(scenario: FailureScenario): Promise<ScenarioOutcome> {
  const { stallMaxMs = WHOLE_RUN, sameRingForMs = 0, noticesFirst, retransmissionsMax = 1 } = scenario;
  const outcome = await runScenario(scenario);
  const { stallMs, rings, log, tokens, tokenRetransmissions } = outcome;
  if (stallMs > stallMaxMs)
    throw new Violation("F1", `the stall is ${Math.round(stallMs)} ms, but the limit is ${stallMaxMs} ms`);
  if (outcome.medianDelayMs > (scenario.medianDelayMaxMs ?? WHOLE_RUN))
    throw new Violation("F1", `the median delay is ${Math.round(outcome.medianDelayMs)} ms`);
  if (outcome.aloneStallMs > (scenario.aloneStallMaxMs ?? WHOLE_RUN))
    throw new Violation("F1", `a node that is alone stalls for ${Math.round(outcome.aloneStallMs)} ms`);
  const [first] = rings;
  if (first !== undefined && first.atMs < sameRingForMs)
    throw new Violation(
      "F2",
      `node ${first.nodeId} installs a ring of ${first.members} after ${Math.round(first.atMs)} ms`,
    );
  const last = rings.findLast(({ nodeId }) => nodeId === (scenario.senders?.[0] ?? 1));
  if (last !== undefined && last.atMs > (scenario.settledAfterMs ?? WHOLE_RUN))
    throw new Violation("F2", `node ${last.nodeId} still installs a ring after ${Math.round(last.atMs)} ms`);
  if (noticesFirst !== undefined) {
    const other = rings.findIndex(({ nodeId }) => !noticesFirst.includes(nodeId));
    const late = noticesFirst.find(
      (id) => !rings.slice(0, Math.max(0, other)).some(({ nodeId }) => nodeId === id),
    );
    if (late !== undefined)
      throw new Violation("F3", `node ${late} does not detect the partition before the others continue`);
  }
  if (outcome.bothQuorateMs > (scenario.bothQuorateMaxMs ?? WHOLE_RUN))
    throw new Violation("F3", `a node is quorate for ${outcome.bothQuorateMs} ms after its exclusion`);
  if (retransmissionsMax < 1 && tokenRetransmissions > retransmissionsMax * tokens)
    throw new Violation("F4", `${tokenRetransmissions} of ${tokens} tokens are retransmitted`);
  if (outcome.packetsPerNode > (scenario.packetsMax ?? Number.POSITIVE_INFINITY))
    throw new Violation("F4", `a node sends ${Math.round(outcome.packetsPerNode)} packets`);
  const isLogged = (wanted: string): boolean => log.some(({ text }) => text.includes(wanted));
  const missing = scenario.logged?.find((text) => !isLogged(text));
  if (missing !== undefined) throw new Violation("F5", `no node logs "${missing}"`);
  const unwanted = scenario.notLogged?.find(isLogged);
  if (unwanted !== undefined) throw new Violation("F5", `a node logs "${unwanted}"`);
  return outcome;
}

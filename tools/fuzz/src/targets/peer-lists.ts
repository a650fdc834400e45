import type { PeerOptions } from "@corosync/embedded";
import { requestHeader } from "@corosync/engine";
import { TestNode } from "@corosync/engine/testing";
import type { SeededRandom } from "@corosync/simulator/seeded-random";
import type { Member } from "@corosync/totem";
import { embedded } from "../internals.ts";
import { decodeSteps, encodeSteps, mutateSteps, packetStep, StepKind, step } from "../steps.ts";
import { check, type Target } from "../target.ts";

const { parsePeer, readJson, PeerDiscovery, PeerService, Problems } = embedded;
type Store = ConstructorParameters<typeof PeerService>[0]["store"];

/** The node under test is the first. */
const NAMES: PeerOptions["peers"] = ["10.0.0.1:5405", "10.0.0.2:5405", "[fd00::3]:5405", "web-4.web:5406"];
const PEERS = NAMES.map((name) => parsePeer(name, "peers"));
const SELF = PEERS[0]!;
const THREE = NAMES.slice(0, 3);
const LONGEST = Array.from({ length: embedded.PEERS_MAX }, (_, at) => `${"w".repeat(100)}-${10 + at}:5405`);
const IDS = PEERS.map(({ nodeId }) => nodeId);
const VOTES = IDS.map((nodeId) => [nodeId, `${nodeId}`]);
const TERM = { epoch: 1, term: 1, voters: { current: VOTES.slice(0, 3), previous: null } };
const RING = 8;
const PACKET_BYTES = 1200;

/** What a mutation puts in place of a part of a message. */
const VALUES: readonly unknown[] = [
  ...[null, true, -1, 0, 0.5, 2, RING, 2 ** 32, 1e300, "", "0.0.0.0:1", [], {}],
  ...[...NAMES, NAMES, NAMES.slice(0, 1), NAMES.slice(1), NAMES.toReversed(), THREE, LONGEST],
  ...[
    "10.0.0.2",
    "fd00::3",
    VOTES,
    TERM,
    { ...TERM, term: 2, voters: { current: VOTES, previous: VOTES.slice(1) } },
  ],
];

const json = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));

function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    return undefined;
  }
}

const isValid = (schema: Parameters<typeof readJson>[0], value: unknown) =>
  readJson(schema, json(value)) !== null;

function withPartReplaced(value: unknown, random: SeededRandom): unknown {
  const keys = typeof value === "object" && value !== null ? Object.keys(value) : [];
  if (keys.length === 0 || random.chance(1 / 5)) return random.pick(VALUES);
  const copy = structuredClone(value) as Record<string, unknown>;
  const key = random.pick(keys);
  return Object.assign(copy, { [key]: withPartReplaced(copy[key], random) });
}

/** Changed bytes are seldom JSON, so half of the mutations replace a value instead. */
function mutate(input: Uint8Array, other: Uint8Array, random: SeededRandom): Uint8Array {
  const steps = decodeSteps(input);
  const at = random.below(Math.max(1, steps.length));
  const chosen = steps[at];
  if (chosen?.kind !== StepKind.packet || random.chance(1 / 2))
    return mutateSteps(input, other, [], random, () => []);
  const packet = json(withPartReplaced(parseJson(chosen.packet), random));
  return packet.length > 0xffff ? input : encodeSteps(input[0]!, steps.with(at, { ...chosen, packet }));
}

const announcement = (from: number, names: readonly string[]) =>
  packetStep(
    json({
      from: NAMES[from],
      address: `10.0.0.${from + 1}`,
      isInCluster: true,
      peers: names.map((name) => [name, "10.0.0.9"]),
    }),
    from,
  );

/** The flags of a packet choose the address that it comes from. */
const announcementTarget: Target = {
  name: "peer-announcement",
  covers: ["packages/embedded/dist/peer-discovery.js", "packages/embedded/dist/peer-list.js"],
  seeds: [encodeSteps(0, [announcement(1, NAMES), announcement(3, NAMES), announcement(2, LONGEST)])],
  mutate,
  run: (input) => {
    const ignore = () => undefined;
    const loop = { now: () => 0, schedule: ignore, setTimer: () => ignore, random: () => 0 };
    const discovery = new PeerDiscovery(SELF, SELF.host, new Problems(ignore), {
      loop,
      lookup: async () => [],
    });
    let hear: (nodeId: number, payload: Uint8Array, address: string) => void = () => undefined;
    const channel = {
      payloadBytes: PACKET_BYTES,
      on: (_kind: string, handler: typeof hear) => {
        hear = handler;
      },
      send: (_to: unknown, _kind: string, { length }: Uint8Array) =>
        check(length <= PACKET_BYTES, `sends ${length} bytes`),
    };
    const ring = {
      members: discovery.initialMembers(new Map(NAMES.slice(0, 2).map((name) => [name, null]))),
      totem: { members: [SELF.nodeId] },
      channel,
    };
    const setMemberList = (members: readonly Member[]) => {
      ring.members = members;
      // A campaign never yields, so the callbacks of a settled promise would pile up in memory.
      return new Promise<void>(() => undefined);
    };
    const node = { ring, setMemberList };
    discovery.start(node);
    try {
      for (const { kind, flags, packet } of decodeSteps(input)) {
        if (kind === StepKind.packet) hear(0, packet, `10.0.0.${1 + (flags % 4)}`);
        // Starting does what the timer would do next.
        discovery.stop();
        discovery.start(node);
        const ids = ring.members.map(({ nodeId }) => nodeId);
        check(ids.length <= 3 * embedded.PEERS_MAX && new Set(ids).size === ids.length, `lists ${ids}`);
        check(ring.members[ids.indexOf(SELF.nodeId)]?.addresses[0] === SELF.host, "loses its own address");
        check(!ring.members.some(({ addresses }) => addresses[0]?.includes(":")), "lists an IPv6 address");
      }
    } finally {
      discovery.stop();
    }
  },
};

const status = (from: number, fields: object) => {
  const usual = { ring: RING, name: NAMES[from], option: THREE, term: null };
  return packetStep(json({ ...usual, ...fields }), from - 1);
};

/** A ring of all four nodes, in which the others report these fields. */
const wholeRing = (fields: object) => [
  step(StepKind.events, 0b1111),
  ...[1, 2, 3].map((from) => status(from, fields)),
  step(StepKind.acknowledge, 0),
];

/**
 * The set-up byte says whether the node has voters. The steps are a status of the node that the flags choose, time, a
 * ring of the nodes in a bit mask (`events`), and the end of its synchronization (`acknowledge`).
 */
const statusTarget: Target = {
  name: "peer-status",
  covers: ["peer-service", "peer-messages", "peer-problems", "publish-node-list"].map(
    (file) => `packages/embedded/dist/${file}.js`,
  ),
  seeds: [
    encodeSteps(0, [...wholeRing({}), ...wholeRing({})]),
    encodeSteps(1, [...wholeRing({ term: TERM, option: NAMES }), step(StepKind.time, 255)]),
    encodeSteps(1, [
      step(StepKind.events, 0b11),
      status(1, { term: { ...TERM, epoch: 2 } }),
      step(StepKind.acknowledge, 0),
    ]),
  ],
  mutate,
  run: (input) => {
    const lastTerm = (input[0] ?? 0) % 2 === 0 ? null : TERM;
    const state = { lastTerm, isOpen: lastTerm !== null, members: [], records: [] };
    const ignore = () => undefined;
    const store = {
      state,
      setNodeList: ignore,
      propose: ignore,
    } as unknown as Store;
    const node = new TestNode(SELF.nodeId);
    const problems = new Problems(() => undefined);
    problems.publishIn(node.map);
    const service = node.start(
      new PeerService({
        self: SELF.name,
        option: THREE,
        problems,
        store,
        discovery: {
          address: SELF.host,
          hearsCluster: false,
          hasWaited: true,
          setOwn: (names) =>
            check(
              names.every((name) => isValid(embedded.NAMES, [name])),
              "a bad name",
            ),
        },
        later: ignore,
      }),
    );
    const peersIn = (mask: number) => PEERS.filter((_, at) => ((mask | 1) >> at) % 2 === 1);
    let members = peersIn(0);
    for (const { kind, flags, value, packet } of decodeSteps(input)) {
      if (kind === StepKind.packet) {
        const message = Buffer.concat([new Uint8Array(requestHeader.size), packet]);
        node.receive(PEERS[1 + (flags % 3)]!.nodeId, 0, message);
      } else if (kind === StepKind.time) node.pass(value * 100);
      else if (kind === StepKind.events) {
        members = peersIn(value);
        node.synchronizing = true;
        const ids = members.map(({ nodeId }) => nodeId);
        service.init({
          members: ids,
          transitional: ids,
          ringId: { representative: ids[0]!, sequence: RING },
        });
        const lines = node.log.length;
        node.flush();
        check(node.log.length === lines, "refuses its own status");
      } else if (node.synchronizing) {
        service.activate();
        node.synchronizing = false;
        service.synchronized();
      }
      // A member is trusted in the voters that it reports, so only a ring without others is checked.
      if (members.length === 1) check(!service.isQuorate, "is quorate without a majority");
    }
  },
};

export const peerListTargets: readonly Target[] = [announcementTarget, statusTarget];

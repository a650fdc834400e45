import { connect } from "@corosync/client";
import { authkeyFromBytes, createEnvelope, generateAuthkey } from "@corosync/crypto";
import { createExecutive, startExecutive } from "@corosync/executive";
import * as ipc from "@corosync/ipc";
import { defineService } from "@corosync/service";
import { createMemoryNetwork, createRing, knet, udp, udpu } from "@corosync/totem";
import { expect, it } from "vitest";
import { type EmbeddedCluster, openCluster } from "../src/index.ts";

const self = { nodeId: 1, addresses: ["127.0.0.1"] };
const ring = { nodeId: 1, members: [self], transport: udpu({ port: 5405 }) };
const suite = { cipher: "aes256", hash: "sha256", key: generateAuthkey() } as const;

it.each<[message: string, entry: (...args: never) => unknown, args: unknown[]]>([
  ["options must be an object with nodeId", createRing, []],
  ["transport must be a transport, such as udpu(", createRing, [{ ...ring, transport: "udpu" }]],
  ["members must be a list of { nodeId, addresses }", createRing, [{ ...ring, members: undefined }]],
  ["logger must be a pino logger", createRing, [{ ...ring, logger: console }]],
  ["pass it as settings.failureTimeoutMs", createRing, [{ ...ring, failureTimeoutMs: 800 }]],
  ['"secrets" is not an option', createRing, [{ ...ring, secrets: [] }]],
  [
    '"beta" of node 2 is not a numeric IP address',
    createRing,
    [{ ...ring, members: [self, { nodeId: 2, addresses: ["beta"] }] }],
  ],
  ["options must be an object with port", udpu, [5405]],
  ["group must be a string", udp, [{ port: 5405 }]],
  ["links must be a list of { port }", knet, [{ links: [5405] }]],
  ["services must be a list of engines", startExecutive, [{ services: ["cpg"] }]],
  ["key must be an Authkey", createEnvelope, [{ ...suite, key: new Uint8Array(256) }]],
  ["the key must be a Uint8Array", authkeyFromBytes, ["x".repeat(256)]],
  ["the plaintext must be a Uint8Array", () => createEnvelope(suite).encrypt("text" as never), []],
  ["request must be a function", ipc.listen, ["name", {}]],
  ["the service name must be a string", ipc.connect, [{ name: "name" }]],
  ["onEvent must be a function", ipc.connect, ["name", { onEvent: true }]],
  ["open must be a function", connect, [{ open: true }]],
  ['"reconnect.delayMs" is not an option', connect, [{ reconnect: { delayMs: 5 } }]],
  [
    '"limits.helloTimeoutMs" is not an option; the options of limits are',
    ipc.listen,
    ["name", { request() {}, limits: { helloTimeoutMs: 1 } }],
  ],
  ["limits.lingerMs must be a number", ipc.connect, ["name", { limits: { lingerMs: "1" } }]],
  ['"limits.held" is not', ipc.connect, ["name", { limits: { held: 1 } }]],
  ['"timeoutMs" is not', ipc.connectStream, [{ address: "name", timeoutMs: 1 }]],
  ['"accept" is not', ipc.listenStream, [{ service: "name", accept() {} }]],
  ['"clientLimits.held" is not', ipc.memoryTransport, [{}, { clientLimits: { held: 1 } }]],
  ['"members[0].ports" is not', createRing, [{ ...ring, members: [{ ...self, ports: [1] }] }]],
  ['"members[0].votes" is not', openCluster, [{ ...ring, members: [{ ...self, votes: 2 }] }]],
  ['"services[0].name" is not', openCluster, [{ services: [{ service: "/a.js", settings: {}, name: "a" }] }]],
  [
    '"links[0].pingMs" is not',
    createRing,
    [{ ...ring, transport: knet({ links: [{ port: 5405, pingMs: 1 } as never] }) }],
  ],
  [
    '"compression.threshold" is not',
    createRing,
    [{ ...ring, transport: knet({ links: [{ port: 5405 }], compression: { threshold: 1 } as never }) }],
  ],
  ['"formats" is not', createEnvelope, [{ ...suite, formats: "knet" }]],
  ['"accept" is not', createExecutive, [{ accept() {} }]],
  ["the definition must be an object", defineService, []],
])("an entry point says: %s", async (message, entry, args) => {
  await expect(async () => Reflect.apply(entry, undefined, args)).rejects.toThrow(message);
});

it.each<[message: string, call: (cluster: EmbeddedCluster) => unknown]>([
  ["the group name must be a string", ({ cpg }) => cpg.join({ name: "orders" } as never)],
  ["the key must be a string", ({ cmap }) => cmap.get(undefined as never)],
  ["the type must be one of", ({ cmap }) => cmap.set("example.limit", "int" as "u32", 10)],
  ["groups must be a list of groups", (cluster) => cluster.membership({ groups: ["orders" as never] })],
  ['service must be the export "service"', (cluster) => cluster.service("jobs" as never)],
  ["signal must be an AbortSignal", ({ cpg }) => cpg.localNodeId(new AbortController() as never)],
])("a cluster says: %s", async (message, call) => {
  await using cluster = await openCluster();
  await expect(async () => call(cluster)).rejects.toThrow(message);
});

it("every method of a cluster and of a group refuses an unknown option", async () => {
  await using cluster = await openCluster();
  const { cpg, cmap, quorum, votequorum, pload } = cluster;
  const group = await cpg.join("orders");
  const wrong = { timeout: 1 } as never;
  const message = new Uint8Array(1);
  const calls = [
    () => cluster.health(wrong),
    () => cluster.on("disconnected", () => undefined, wrong),
    () => cpg.groups(wrong).next(),
    () => cmap.keys("", wrong).next(),
    () => cmap.entries("", wrong).next(),
    () => cmap.track("key", wrong),
    () => quorum.track(wrong),
    () => votequorum.track(wrong),
    () => votequorum.trackExtraInformation(wrong),
    () => pload.start(wrong),
    () => group.multicast(message, wrong),
    () => group.multicastBatch([message], wrong),
    () => group.events(wrong).next(),
    () => group.batches(wrong).next(),
    () => group.leave(wrong),
  ];
  for (const call of calls)
    await expect(async () => call(), `${call}`).rejects.toThrow('"timeout" is not an option');
});

it("a service's client refuses a misspelled idempotencyKey", async () => {
  const service = defineService({
    name: "count",
    id: 21,
    requireQuorum: true,
    initial: () => ({}),
    commands: { add: () => 1 },
  });
  await using cluster = await openCluster({ services: [service] });
  const call = cluster.service(service).add(undefined, { idempotencykey: "a" } as never);
  await expect(call).rejects.toThrow('"idempotencykey" is not an option');
});

it("every method of a ring refuses an unknown option", async () => {
  await using joined = await createRing({ ...ring, transport: createMemoryNetwork().transport });
  const wrong = { timeout: 1 } as never;
  await expect(joined.multicast(new Uint8Array(1), wrong)).rejects.toThrow('"timeout" is not an option');
  expect(() => joined.events(wrong)).toThrow('"timeout" is not an option');
  await expect(joined.setMemberList([{ ...self, timeout: 1 } as never])).rejects.toThrow("is not an option");
});

it("a ring refuses to block anything but a list of node ids", async () => {
  await using joined = await createRing({ ...ring, transport: createMemoryNetwork().transport });
  expect(() => joined.block(2 as never)).toThrow("nodeIds must be a list of node ids");
});

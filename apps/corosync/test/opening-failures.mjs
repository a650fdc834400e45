// Makes opening calls fail, and asserts the outcome of each. The process must then end by itself.
// Arguments: the name of the call, an empty folder, and the socket directory of a daemon without the lock service.
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@corosync/client";
import { openCluster } from "@corosync/embedded";
import { openTestCluster } from "@corosync/embedded/testing";
import { leader, service as lock } from "@corosync/lock";
import { Sam, supervise } from "@corosync/sam";
import { createRing, knet, udp, udpu } from "@corosync/totem";

const [call, folder, socketDirectory] = process.argv.slice(2);
const MISSING = join(folder, "missing", "directory");
const FILE = join(folder, "file");
/** Not even root can create a file there. */
const UNWRITABLE = "/sys";
const FOREIGN_ADDRESS = "192.0.2.1";
const SECRET = "s".repeat(32);
const REASON = new Error("the signal's reason");
writeFileSync(FILE, "");

const address = `127.${1 + (process.pid % 250)}.${(process.pid >> 8) % 256}.9`;
const [PORT, TAKEN] = [15405, 15415];
const takenUdp = createSocket("udp4").unref().bind(TAKEN, address);
/** A daemon that accepts connections and never answers, as a stopped one does. */
const silent = createServer((socket) => socket.unref().resume()).unref();
await Promise.all([once(takenUdp, "listening"), once(silent.listen(join(folder, "cpg")), "listening")]);

/** Passes a signal to `open`, and aborts it before the call, right after it, or some milliseconds later. */
function aborts(open, delaysMs = []) {
  const during = (abort) => () => {
    const controller = new AbortController();
    const opening = open(controller.signal);
    abort(() => controller.abort(REASON));
    return opening;
  };
  return [
    ["aborted before", /reason/, () => open(AbortSignal.abort(REASON))],
    ["aborted at once", /reason/, during((abort) => abort())],
    ...delaysMs.map((ms) => [`aborted after ${ms} ms`, /reason/, during((abort) => setTimeout(abort, ms))]),
  ];
}

/** The failures of a call that takes a node id, members and a transport. */
function ringFailures(open) {
  const at = (own) => [{ nodeId: 1, addresses: [own] }];
  const node = (options) =>
    open({
      nodeId: 1,
      members: at(address),
      transport: udpu({ port: PORT }),
      ringIdDirectory: folder,
      ...(!("secret" in options) && { insecure: true }),
      ...options,
    });
  const transports = {
    udpu: (port) => udpu({ port }),
    udp: (port) => udp({ port, group: "239.192.7.9" }),
    knet: (port) => knet({ links: [{ port: PORT + 2 }, { port }] }),
  };
  const overEach = Object.entries(transports).flatMap(([name, transport]) => {
    const members = (own) => [{ nodeId: 1, addresses: name === "knet" ? [`${address}0`, own] : [own] }];
    const over = (port, own, options) => () =>
      node({ transport: transport(port), members: members(own), ...options });
    return [
      [`${name}: port in use`, /EADDRINUSE/, over(TAKEN, address)],
      // knet waits for an address that the host does not have yet.
      ...(name === "knet"
        ? []
        : [[`${name}: foreign address`, /EADDRNOTAVAIL/, over(PORT, FOREIGN_ADDRESS)]]),
      [`${name}: not an address`, /"x y"/, over(PORT, "x y")],
      [`${name}: missing directory`, /ENOENT/, over(PORT, address, { ringIdDirectory: MISSING })],
    ];
  });
  return [
    ...overEach,
    ["unwritable directory", /ringid_1/, () => node({ ringIdDirectory: UNWRITABLE })],
    ["file as directory", /ENOTDIR/, () => node({ ringIdDirectory: FILE })],
    ["not a member", /^nodeId: 2/, () => node({ nodeId: 2 })],
    ["bad setting", /tokenTimeoutMs.* -1$/, () => node({ settings: { tokenTimeoutMs: -1 } })],
    ["transport that throws", /reason/, () => node({ transport: () => Promise.reject(REASON) })],
    ...aborts((signal) => node({ signal })),
    ...(open === createRing
      ? [["short secret", /^secret: has 1/, () => node({ secret: "x" })]]
      : [
          ["service that throws", /reason/, () => node({ services: [{ createEngine: failingEngine }] })],
          ["service given twice", /16/, () => node({ services: [lock, lock] })],
          ["file as socket directory", /^socketDirectory/, () => node({ socketDirectory: FILE })],
          [
            "socket path too long",
            /^socketDirectory/,
            () => node({ socketDirectory: join(folder, "s".repeat(110)) }),
          ],
        ]),
  ];
}

function failingEngine() {
  return Object.assign(lock.createEngine(new Map()), {
    start() {
      throw REASON;
    },
  });
}

/** The failures share a directory, so each of them also shows that the earlier ones have not spoilt it. */
async function peerFailures() {
  const stateDirectory = mkdtempSync(join(folder, "state-"));
  const peer = (options, self = `${address}:${PORT}`) =>
    openCluster({ self, peers: [self], secret: SECRET, stateDirectory, ...options });
  const second = async () => {
    const options = { stateDirectory: mkdtempSync(join(folder, "used-")) };
    const first = await peer(options, `${address}:${PORT + 1}`);
    return peer(options).finally(() => first.close());
  };
  return [
    ["port in use", /^self: UDP port/, () => peer({}, `${address}:${TAKEN}`)],
    ["missing address", /timeout/, () => peer({ signal: AbortSignal.timeout(500) }, FOREIGN_ADDRESS)],
    ["not an address", /^self: /, () => peer({}, "x y")],
    ["missing directory", /^stateDirectory: /, () => peer({ stateDirectory: MISSING })],
    ["unwritable directory", /^stateDirectory: /, () => peer({ stateDirectory: UNWRITABLE })],
    ["short secret", /^secret: /, () => peer({ secret: "x" })],
    ["bad setting", /tokenTimeoutMs.* -1$/, () => peer({ settings: { tokenTimeoutMs: -1 } })],
    ["file as socket directory", /^socketDirectory: /, () => peer({ socketDirectory: FILE })],
    ["directory in use", /^stateDirectory: .* in use/, second],
    ...aborts((signal) => peer({ signal, waitForPortMs: 60_000 }, `${address}:${TAKEN}`), [500]),
  ];
}

const toClose = [];

const CALLS = {
  createRing: () => ringFailures(createRing),
  "openCluster with members": () => ringFailures(openCluster),
  "openCluster with peers": peerFailures,
  openTestCluster: () => {
    // The first node starts, and the second finds a file in place of its directory.
    writeFileSync(join(folder, "node-2"), "");
    return [
      ["bad count", /^nodeCount/, () => openTestCluster(0)],
      ["bad setting", /tokenTimeoutMs.* -1$/, () => openTestCluster(3, { settings: { tokenTimeoutMs: -1 } })],
      ["one node cannot start", /node-2/, () => openTestCluster(3, { stateDirectory: folder })],
    ];
  },
  connect: () => [
    ["no daemon", /CS_ERR_NOT_EXIST/, () => connect({ socketDirectory: MISSING })],
    ["file as directory", /ENOTDIR/, () => connect({ socketDirectory: FILE })],
    ["path too long", /exceeds 107 bytes/, () => connect({ socketDirectory: join(folder, "s".repeat(110)) })],
    ["unknown service", /CS_ERR_NOT_EXIST/, () => connect({ socketDirectory, services: ["none"] })],
    ["bad delay", /^reconnect.initialMs/, () => connect({ socketDirectory, reconnect: { initialMs: 0 } })],
    [
      "no daemon, and no wait",
      /CS_ERR_NOT_EXIST/,
      () => connect({ socketDirectory: MISSING, reconnect: true, waitUntilReady: false }),
    ],
    ...aborts((signal) => connect({ socketDirectory: folder, signal }), [50]),
    ...aborts((signal) => connect({ socketDirectory: MISSING, reconnect: true, signal }), [50]),
  ],
  "groups and locks": async () => {
    const cluster = await connect({ socketDirectory });
    const closed = await connect({ socketDirectory });
    await closed.close();
    const alone = await openCluster();
    const locks = alone.service(lock);
    await Promise.all([cluster.cpg.join("joined"), locks.acquire("held")]);
    toClose.push(cluster, alone);
    const closing = async (open) => {
      const other = await connect({ socketDirectory });
      return (await Promise.all([open(other), other.close()]))[0];
    };
    return [
      ["joined twice", /CS_ERR_EXIST/, () => cluster.cpg.join("joined")],
      ["long group name", /CS_ERR_NAME_TOO_LONG/, () => cluster.cpg.join("g".repeat(200))],
      ["bad pid", /pid/, () => cluster.cpg.join("g", { pid: -1 })],
      ["join after close", /CS_ERR_BAD_HANDLE/, () => closed.cpg.join("g")],
      ["close while joining", /CS_ERR_BAD_HANDLE/, () => closing((other) => other.cpg.join("g"))],
      ...aborts((signal) => cluster.cpg.join("g", { signal })),
      ...aborts((signal) => cluster.quorum.track({ signal })),
      ["no lock service", /CS_ERR_NOT_EXIST/, () => cluster.service(lock).acquire("a")],
      ["leader without lock service", /CS_ERR_NOT_SUPPORTED/, () => leader(cluster, "a")],
      ["lock after close", /CS_ERR_BAD_HANDLE/, () => closed.service(lock).acquire("a", { waitMs: 60_000 })],
      ["empty lock name", /CS_ERR_INVALID_PARAM|name/, () => locks.acquire("", { waitMs: 60_000 })],
      ["lock is held", /CS_ERR_TIMEOUT/, () => locks.acquire("held", { waitMs: 20 })],
      ...aborts((signal) => locks.acquire("held", { signal, waitMs: 60_000 }), [20]),
    ];
  },
  sam: () => {
    process.env.COROSYNC_SOCKET_DIR = MISSING;
    const options = { intervalMs: 60_000, recovery: "restart" };
    const start = async (more, register = true) => {
      const sam = new Sam();
      await sam.initialize({ ...options, ...more });
      if (register) await sam.register();
      await sam.start();
    };
    const noProgram = async () => {
      const supervisor = await supervise(MISSING, [], { ...options, program: "plain", forwardSignals: true });
      throw (await supervisor.outcome).spawnError;
    };
    return [
      ["bad interval", /CS_ERR_INVALID_PARAM/, () => start({ intervalMs: -1 })],
      ["not registered", /CS_ERR_BAD_HANDLE/, () => start({}, false)],
      ["quorum without a daemon", /CS_ERR_NOT_EXIST/, () => start({ quorum: true })],
      ["cmap without a daemon", /CS_ERR_NOT_EXIST/, () => start({ cmap: true })],
      [
        "supervise without a daemon",
        /CS_ERR_NOT_EXIST/,
        () => supervise("true", [], { ...options, quorum: true, cmap: true }),
      ],
      ["no such program", /ENOENT/, noProgram],
    ];
  },
};

/** The sockets and the files of the test that this process has open. Those that are unreferenced count too. */
function descriptors() {
  return readdirSync("/proc/self/fd").flatMap((fd) => {
    try {
      const target = readlinkSync(`/proc/self/fd/${fd}`);
      return target.startsWith("socket:") || target.startsWith(folder) ? target : [];
    } catch {
      // This is the descriptor through which the directory was read.
      return [];
    }
  });
}

const failures = await CALLS[call]();
assert.notEqual(failures.length, 0, `${call} has no cases`);
for (const [name, expected, open] of failures) {
  const before = descriptors();
  const outcome = await open().then(
    () => "it succeeded",
    ({ message }) => message,
  );
  assert.match(outcome, expected, `${name}: expected ${expected}, but: ${outcome}`);
  const leaked = () => descriptors().filter((one) => !before.includes(one));
  for (let waitedMs = 0; waitedMs < 2000 && leaked().length > 0; waitedMs += 10) await sleep(10);
  assert.deepEqual(leaked(), [], `${name}: leaves ${leaked()} open`);
}
for (const cluster of toClose) await cluster.close();
console.log(`${failures.length} cases passed`);

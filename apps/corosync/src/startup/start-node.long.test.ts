import { randomBytes, randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { evaluate, parseConfiguration, parseIpAddress } from "@corosync/config/internal";
import { type ClusterNode, StateDirectory } from "@corosync/executive/internal";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { DaemonExit } from "../exit.ts";
import { DEFAULT_LOG_SETTINGS, LogSystem } from "../logging/log-system.ts";
import { StopRequest } from "../process/signals.ts";
import { type NodeSettings, nodeSettings } from "./node-settings.ts";
import { startNode } from "./start-node.ts";

/** Longer than a test may take, so that a slow machine loses no token. */
const TOKEN_MS = 60_000;
const PORT = 5405;

let folder = "";
let network = "";
const running: ClusterNode[] = [];
const lines: string[] = [];
const key = randomBytes(64).toString("hex");

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-services-"));
  network = `127.${randomInt(1, 255)}.${randomInt(0, 256)}`;
  lines.length = 0;
});
afterEach(async () => {
  for (const node of running.splice(0)) await node.close();
  rmSync(folder, { recursive: true });
});

/** The settings of an encrypted udpu ring. @param socketDirectory default: the node's state directory */
function settings(nodeId: number, nodeCount: number, socketDirectory?: string): NodeSettings {
  const stateDirectory = join(folder, `node${nodeId}`);
  mkdirSync(stateDirectory, { recursive: true });
  const nodes = Array.from(
    { length: nodeCount },
    (_, i) => `node {\nnodeid: ${i + 1}\nname: n${i + 1}\nring0_addr: ${addressOf(i + 1)}\n}\n`,
  );
  const text = `totem {\nversion: 2\ntransport: udpu\ntoken: ${TOKEN_MS}\ntoken_retransmit: 238\nsecauth: on\nkey: ${key}\n}
nodelist {\n${nodes.join("")}}
system {\nipc_socket_dir: ${socketDirectory ?? stateDirectory}\n}\n`;
  const main = { path: "corosync.conf", content: new TextEncoder().encode(text) };
  const keys = parseConfiguration({ main, uidgid: [] }, { userId: () => null, groupId: () => null });
  const { configuration, error } = evaluate(keys, {
    hostName: `n${nodeId}`,
    interfaces: [
      {
        interfaceName: "lo",
        address: parseIpAddress("127.0.0.1")!,
        netmask: parseIpAddress("255.0.0.0")!,
        loopback: true,
        hostName: null,
      },
    ],
    defaultKeyFile: "",
    defaultStateDirectory: stateDirectory,
    resolve: () => [],
    readKeyFile: () => ({ failed: "open", reason: "none" }),
    checkLogFile: () => null,
    checkDirectory: () => null,
  });
  if (error !== null) throw error;
  return nodeSettings(configuration, unexpected);
}

function unexpected(): never {
  throw new Error("unexpected call");
}

function addressOf(nodeId: number): string {
  return `${network}.${nodeId}`;
}

function logs(): LogSystem {
  const stderr = { write: (line: string) => void lines.push(line), close: () => Promise.resolve() };
  const plain = { ...DEFAULT_LOG_SETTINGS, timestamp: "off" } as const;
  return new LogSystem(
    plain,
    { stderr, syslog: null, files: new Map() },
    { pid: 1, hostName: "n" },
    Date.now,
  );
}

async function start(of: NodeSettings): Promise<ClusterNode> {
  const node = await startNode(of, {
    logs: logs(),
    native: null,
    bindAddress: addressOf(of.nodeId),
    stop: new StopRequest(),
    stateDirectory: new StateDirectory(of.file.system.stateDirectory, unexpected),
    readConfiguration: unexpected,
    applyLogging: unexpected,
    reopenLogFiles: unexpected,
    dumpFlightData: unexpected,
  });
  running.push(node!);
  return node!;
}

/** The handshake of a client that cannot prove its identity (spec ipc 10.5). */
const REQUEST_WITHOUT_PROOF = Buffer.from(new Int32Array([-1, 0x50495354, 24, 1, 1_048_576, 0]).buffer);

/** The error in the answer to a connection request: 0, or a negative errno. */
async function answerTo(request: Buffer, path: string): Promise<number> {
  const socket = connect({ path });
  try {
    socket.write(request);
    const [answer] = (await once(socket, "data")) as [Buffer];
    return answer.readInt32LE(16);
  } finally {
    socket.destroy();
  }
}

describe("startNode", () => {
  it("joins nodes into one ring, and the others see a node leave before its token is missed", async () => {
    const [one, two] = await Promise.all([start(settings(1, 2)), start(settings(2, 2))]);
    await Promise.all([one.executive.ready, two.executive.ready]);
    await waitFor(() => expect(one.ring.totem.members).toEqual([1, 2]));
    const { counters } = one.ring.totem;
    const tokensLost = counters.operational_token_lost;
    running.splice(running.indexOf(two), 1);
    await two.leave(AbortSignal.abort());
    await waitFor(() => expect(one.ring.totem.members).toEqual([1]));
    expect(counters.operational_token_lost).toBe(tokensLost);
    expect(lines.join("\n")).not.toContain("Failed to receive the leave message");
    expect(lines).toContain("notice  [SERV  ] Unloading all Corosync service engines.");
    expect(lines.filter((line) => /^(error|crit|alert|emerg)/.test(line))).toEqual([]);
  });

  it("ends with 18 when another instance serves the same names", async () => {
    await start(settings(1, 1));
    const second = settings(2, 2, join(folder, "node1"));
    await expect(start(second)).rejects.toMatchObject({
      exitCode: 18,
      message: "A Corosync daemon is already running on this host. Only one daemon can run at a time.",
    });
  });

  it.each([
    ["takes", 0o700, 0],
    ["refuses", 0o755, -constants.errno.EACCES],
    ["refuses", 0o750, -constants.errno.EACCES],
  ])("%s a client that does not prove who it is in a folder of mode %o", async (_what, mode, error) => {
    const of = settings(1, 1);
    chmodSync(of.file.system.stateDirectory, mode);
    const { executive } = await start(of);
    await executive.ready;
    expect(await answerTo(REQUEST_WITHOUT_PROOF, join(of.file.system.stateDirectory, "cpg"))).toBe(error);
  });

  it("wipes the key once the ring's encryption is set up", async () => {
    const of = settings(1, 1);
    await start(of);
    expect(() => of.crypto!.key!.withBytes((bytes) => bytes)).toThrow("the authkey has been wiped");
  });

  it.each([
    ["is not there", "missing", "No such file or directory"],
    ["is a file", "file", "Not a directory"],
  ])("ends with 20 and says why when the folder of the sockets %s", async (_what, name, reason) => {
    writeFileSync(join(folder, "file"), "");
    const of = settings(1, 1, join(folder, name));
    const text = `Can't listen for clients at ${join(folder, name)}/cmap: ${reason}`;
    await expect(start(of)).rejects.toMatchObject({
      exitCode: 20,
      message: text,
    });
    expect(lines).toContain(`error   [SERV  ] Cannot start the service cmap: ${text}`);
  });

  it("ends with 1 and says why when the port stays taken", async () => {
    const holder = createSocket("udp4");
    await new Promise<void>((resolve) => holder.bind(PORT, `${network}.1`, resolve));
    try {
      const attempt = start(settings(1, 1));
      await expect(attempt).rejects.toMatchObject({ exitCode: 1 });
      expect(lines).toContain("error   [TOTEM ] Cannot open the ring's sockets: Address already in use (98)");
      const warning = `warning [TOTEM ] Cannot bind the ring's socket: Address already in use (98): ${network}.1 port ${PORT}`;
      expect(lines.filter((line) => line === warning)).toHaveLength(11);
    } finally {
      await new Promise<void>((resolve) => holder.close(resolve));
    }
  });

  it("ends with 21 when the ring id cannot be stored", async () => {
    const of = settings(1, 1, folder);
    rmSync(of.file.system.stateDirectory, { recursive: true });
    const attempt = start(of);
    await expect(attempt).rejects.toBeInstanceOf(DaemonExit);
    await expect(attempt).rejects.toMatchObject({ exitCode: 21 });
  });
});

import { connect as connectSocket, type Socket } from "node:net";
import { type Cluster, connect } from "@corosync/client";
import { serviceAddress } from "@corosync/ipc";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { DaemonProcess, READY, Sandbox } from "./daemon-process.ts";

const OPEN_FILES = 400;
const SERVICES = ["cpg", "cmap", "cfg", "quorum"];

let sandbox: Sandbox;
let daemon: DaemonProcess;
const clusters: Cluster[] = [];
const sockets: Socket[] = [];
beforeEach(async () => {
  sandbox = new Sandbox();
  daemon = new DaemonProcess(["-f", ...sandbox.args], {}, ["prlimit", `--nofile=${OPEN_FILES}`]);
  await daemon.logged(READY);
});
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  for (const cluster of clusters.splice(0)) await cluster.close();
  await daemon.kill("SIGKILL");
  sandbox.remove();
});

async function client(): Promise<Cluster> {
  const cluster = await connect({ socketDirectory: sandbox.path });
  clusters.push(cluster);
  return cluster;
}

/** Connects without sending anything. Resolves once connected, or when the daemon's listen backlog is full. */
function connectInSilence(service: string): Promise<void> {
  const socket = connectSocket(serviceAddress(service, sandbox.path));
  sockets.push(socket);
  return new Promise((resolve) => {
    socket.once("connect", resolve).on("error", () => resolve());
  });
}

/** Checks that the daemon still has file descriptors left to write a file. */
async function writesFlightData(): Promise<void> {
  daemon.signal("SIGUSR2");
  await daemon.logged("Flight data written to ");
}

describe(`a daemon that may open ${OPEN_FILES} files`, () => {
  it("serves a client that completes the handshake while idle connections fill the limit", async () => {
    for (let i = 0; i < OPEN_FILES; i++) await Promise.all(SERVICES.map(connectInSilence));
    await daemon.logged("the connection limit was reached, and this client had not finished its handshake");
    const cluster = await client();
    expect((await cluster.cmap.get("totem.version")).value).toBe(2);
    expect(await cluster.cpg.localNodeId()).toBe(1);
    await writesFlightData();
  });

  it("refuses clients beyond the connection limit, and keeps serving the others", async () => {
    const cluster = await client();
    // This request uses a separate connection, which stays open.
    const version = async () => (await cluster.cmap.get("totem.version")).value;
    expect(await version()).toBe(2);
    const trackAll = async () => {
      for (;;) await cluster.cmap.track("totem.version");
    };
    await expect(trackAll()).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
    await daemon.logged(/connection refused: too many connections \(\d+ files are open\)/);
    expect(await version()).toBe(2);
    await writesFlightData();
  });
});

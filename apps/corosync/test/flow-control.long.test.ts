import { type Cluster, type CpgGroup, connect } from "@corosync/client";
import { connectStream, serviceAddress } from "@corosync/ipc";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { DaemonProcess, READY, type Sandbox, twoNodes } from "./daemon-process.ts";
import { residentMegabytes } from "./resident-memory.ts";

/** The number of messages that a bystander sends, waiting for each one. */
const PINGS = 300;
const MEBIBYTE = 1024 * 1024;

let nodes: readonly [Sandbox, Sandbox];
let daemons: DaemonProcess[] = [];
let cluster: Cluster;
let bystander: CpgGroup;
/** Configurations of the ring that the bystander has seen. */
const ring: number[] = [];

beforeAll(async () => {
  nodes = twoNodes(() => "transport: udpu", undefined, "ipc_backlog_limit: 80");
  daemons = nodes.map(({ args }) => new DaemonProcess(["-f", ...args]));
  await Promise.all(daemons.map((daemon) => daemon.logged(READY)));
  cluster = await connect({ socketDirectory: nodes[0].path });
  bystander = await cluster.cpg.join("bystanders", { pid: 1 });
  bystander.on("configuration", ({ ringId }) => ring.push(ringId.sequence));
  await waitFor(() => ring.length > 0);
});

afterAll(async () => {
  await cluster.close();
  for (const daemon of daemons) daemon.signal("SIGKILL");
  await Promise.all(daemons.map(({ outcome }) => outcome));
  for (const node of nodes) node.remove();
});

/** Sends many messages around the ring, and fails if the ring stalls or breaks up. */
async function goOn(): Promise<void> {
  const others = ring.length;
  for (let i = 0; i < PINGS; i++) {
    const back = new Promise<void>((resolve) => {
      const off = bystander.on("message", () => {
        off();
        resolve();
      });
    });
    await bystander.multicast(Uint8Array.of(i));
    await back;
  }
  expect(ring.length, "changes of the ring meanwhile").toBe(others);
}

/** Resolves when each of the groups has received `count` messages. */
function allMessages(groups: readonly CpgGroup[], count: number): Promise<void> {
  let missing = groups.length * count;
  return new Promise((resolve) => {
    for (const group of groups)
      group.on("message", () => {
        if (--missing === 0) resolve();
      });
  });
}

// Memory left by dead clients is tested in client-memory.long.test.ts.
describe("a ring of two daemons keeps running with bounded memory", () => {
  it("while 150 MB each are sent to clients that never read", { timeout: 120_000 }, async () => {
    const sender = await cluster.cpg.join("flood", { pid: 2 });
    const sleepers = await Promise.all(
      [10, 11, 12].map((pid) => cluster.cpg.join("flood", { pid, maxQueuedBytes: 1 })),
    );
    const flooded = allMessages([sender], 300);
    for (let sent = 0; sent < 300; sent++) await sender.multicast(new Uint8Array(MEBIBYTE / 2));
    await Promise.all([flooded, goOn()]);
    // This allows for a backlog of 80 MiB, the ring's queues and garbage, but not the 450 MB that were sent.
    for (const daemon of daemons) expect(residentMegabytes(daemon)).toBeLessThan(600);
    await daemons[0]!.logged(
      "is 83886080 bytes. If the program works as intended, raise system.ipc_backlog_limit.",
    );
    await Promise.all(sleepers.map((sleeper) => sleeper.close()));
    await sender.close();
  });

  it("while a client joins and dies in a loop", { timeout: 120_000 }, async () => {
    let going = true;
    let deaths = 0;
    const loop = (async () => {
      while (going || deaths < 200) {
        const mortal = await connect({ socketDirectory: nodes[0].path });
        await mortal.cpg.join("mortals", { pid: 100 });
        await mortal.close();
        deaths++;
      }
    })();
    await goOn();
    going = false;
    await loop;
    await waitFor(async () => expect(await cluster.cpg.membership("mortals")).toEqual([]));
  });

  it("with 900 more clients in 18 groups, which all see all messages", { timeout: 240_000 }, async () => {
    const joining = Array.from({ length: 900 }, (_, i) =>
      cluster.cpg.join(`crowd ${i % 18}`, { pid: 1000 + i }),
    );
    const crowd = await Promise.all(joining);
    const complete = allMessages(crowd, 50);
    const sending = crowd.map((group) => group.multicast(Uint8Array.of(1)));
    await Promise.all([complete, goOn(), ...sending]);
    expect(await cluster.cpg.membership("crowd 7")).toHaveLength(50);
    await Promise.all(crowd.map((group) => group.close()));
    for (const daemon of daemons) expect(residentMegabytes(daemon)).toBeLessThan(600);
  });
});

describe("a program that sends before it continues reading", { timeout: 120_000 }, () => {
  it("replies to every message, however many are queued meanwhile", async () => {
    const asking = await cluster.cpg.join("questions", { pid: 5, receiver: { message: () => undefined } });
    const answering = await cluster.cpg.join("questions", { pid: 6 });
    const count = 160;
    const answers = (async () => {
      let answered = 0;
      for await (const event of answering)
        if (event.type === "message" && event.pid === 5) {
          await answering.multicast(event.data);
          if (++answered === count) return;
        }
    })();
    for (let sent = 0; sent < count; sent++) await asking.multicast(new Uint8Array(MEBIBYTE / 2));
    await answers;
    await asking.close();
    await answering.close();
  });

  it("and never reads is notified that it was disconnected", async () => {
    const publisher = await cluster.cpg.join("stalled", { pid: 7 });
    const publishing = (async () => {
      for (;;) await publisher.multicast(new Uint8Array(MEBIBYTE / 2));
    })();
    await expect(publishing).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
    expect(await publisher.closed).toMatchObject({ code: "CS_ERR_LIBRARY" });
  });

  it("is notified within seconds when its backlog is too large", async () => {
    const [sender, sleeper] = await Promise.all([
      cluster.cpg.join("asleep", { pid: 8, receiver: { message: () => undefined } }),
      cluster.cpg.join("asleep", { pid: 9 }),
    ]);
    for (let sent = 0; sent < 200; sent++) await sender.multicast(new Uint8Array(MEBIBYTE / 2));
    expect(await sleeper.closed).toMatchObject({
      code: "CS_ERR_LIBRARY",
      message: expect.stringContaining("backlog"),
    });
    await sender.close();
  });
});

describe("a client that claims to read and does not", () => {
  it("is disconnected, and its group is notified", async () => {
    const bystander = await cluster.cpg.join("g", { pid: 3 });
    const gone = new Promise<string>((resolve) => {
      bystander.on("membership", ({ left }) => {
        for (const one of left) if (one.pid === 4) resolve(one.reason);
      });
    });
    const connection = await connectStream({ address: serviceAddress("cpg", nodes[0].path) });
    const sleeper = await connect({ open: () => Promise.resolve(connection), services: ["cpg"] });
    const joining = await sleeper.cpg.join("g", { pid: 4 });
    joining.on("message", () => undefined);
    joining.on("error", () => undefined); // it is about to be disconnected
    connection.pause();
    for (let sent = 0; sent < 200; sent++) await bystander.multicast(new Uint8Array(MEBIBYTE / 2));
    expect(await gone).toBe("procDown");
    await daemons[0]!.logged("the client is not reading");
    await bystander.close();
  });
});

describe("a program that ends right after its last multicast", () => {
  const KILL = 'process.kill(process.pid, "SIGKILL")';
  it.each([
    [1, 10, "await group.multicast(message)", "process.exit()"],
    [5000, 500, "await group.multicast(message)", "throw new Error()"],
    [2000, 100, "group.tryMulticast(message)", "process.exit()"],
    [3000, 10, "await group.multicast(message)", KILL],
    [3, 900_000, "await group.multicast(message)", KILL],
    [2, 400_000, "await group.multicastBatch([message])", KILL],
  ])("loses none of %d messages of %d bytes: %s; %s", async (count, lengthBytes, call, ending) => {
    await using group = await cluster.cpg.join("short-lived");
    const source = `
      import { joinGroup } from "@corosync/cpg";
      const group = await joinGroup("short-lived", { socketDirectory: "${nodes[0].path}" });
      const message = new Uint8Array(${lengthBytes});
      for (let sent = 0; sent < ${count}; sent++) ${call};
      ${ending};`;
    await using _sender = new LabProcess([process.execPath, "--input-type=module", "--eval", source], {
      cwd: import.meta.dirname,
    });
    let received = 0;
    for await (const event of group) {
      if (event.type === "message") received++;
      if (event.type === "membership" && event.left.length > 0) break;
    }
    expect(received).toBe(count);
  });
});

import { ByteSpan } from "@corosync/codec";
import { requestHeader, type ServiceEngine, type ServiceHost, soleConnection } from "@corosync/engine";
import { TestNode } from "@corosync/engine/testing";
import { Icmap } from "@corosync/icmap";
import { createQuorumEngine } from "@corosync/quorum";
import { createVotequorumEngine } from "@corosync/votequorum";
import { QuorumDevice } from "@corosync/votequorum/internal";
import { describe, expect, it } from "vitest";
import { BusCluster } from "./bus-cluster.ts";
import { idleService } from "./idle-service.ts";

function serviceWith(process: () => boolean): ServiceEngine {
  const idle = idleService(20);
  return { ...idle, name: "table", sync: { ...idle.sync!, process } };
}

it("the last service gets an answer from a peer that has sent its barrier", async () => {
  const [ASK, STATE] = [0, 1];
  const cluster = new BusCluster();
  for (const nodeId of [1, 2]) {
    let host: ServiceHost;
    let hasState = nodeId === 1;
    const send = (fn: number) => host.multicast(fn, new ByteSpan(new Uint8Array(requestHeader.size)));
    const service: ServiceEngine = {
      ...serviceWith(() => {
        if (!hasState) send(ASK);
        return hasState;
      }),
      start: (given) => {
        host = given;
      },
      messages: [
        () => hasState && send(STATE),
        () => {
          hasState = true;
        },
      ],
    };
    cluster.add(nodeId, { services: [service] });
  }
  cluster.bus.install([1, 2]);
  await cluster.turns(10);
  expect([1, 2].map((nodeId) => cluster.executive(nodeId).synchronizing)).toEqual([false, false]);
});

it("a device's vote does not count if it is withdrawn while the ring waits for another device", async () => {
  const cluster = new BusCluster();
  for (const nodeId of [1, 2]) {
    const map = new Icmap();
    map.setString("quorum.provider", "corosync_votequorum");
    map.setString("quorum.device.model", "net");
    map.setNumber("quorum.device.votes", "u32", 1);
    map.setNumber("quorum.expected_votes", "u32", 4);
    const providers = { corosync_votequorum: () => createVotequorumEngine() };
    cluster.add(nodeId, { map, services: [createQuorumEngine({ providers })] });
    await cluster.serve(nodeId);
  }
  cluster.form([1, 2]);
  const register = async (nodeId: number, castsVote: boolean) => {
    const connection = await cluster.transport(nodeId, "votequorum").connect();
    const device = await QuorumDevice.register(soleConnection(connection), "arbiter");
    await device.allowMasterWins(true);
    await device.poll(castsVote);
    return device;
  };
  const [one, two] = await cluster.during(Promise.all([register(1, true), register(2, false)]));
  await cluster.turns(10);
  const { quorum } = cluster.executive(2);
  expect(quorum.quorate).toBe(true);

  const { id } = cluster.bus.install([1, 2]);
  const reports: boolean[] = [];
  quorum.subscribe(() => reports.push(quorum.quorate));
  for (const [device, castsVote] of [
    [one, true],
    [one, false],
    [two, false],
  ] as const) {
    await cluster.during(device.poll(castsVote, id));
    await cluster.turns(10);
  }
  expect(reports).toEqual([false]);
});

describe("a synchronization that lasts", () => {
  /** Node 1 logs. The service of nodes 2 and 3 does not finish while they are in `stuck`. */
  function waiting(ownServices = [serviceWith(() => true)]) {
    const cluster = new BusCluster();
    const clock = new TestNode();
    const warnings: string[] = [];
    const stuck = new Set([2, 3]);
    cluster.add(1, {
      services: ownServices,
      nowMs: () => clock.nowMs,
      setTimer: (ms, expired) => clock.setTimer(ms, expired),
      log: (_subsystem, level, text) => level === "warning" && warnings.push(text),
    });
    for (const nodeId of stuck) cluster.add(nodeId, { services: [serviceWith(() => !stuck.has(nodeId))] });
    cluster.bus.install([1, 2, 3]);
    const loggedIn = (seconds: number) => {
      clock.pass(1000 * seconds);
      return warnings.splice(0);
    };
    return { cluster, stuck, loggedIn };
  }

  it("names the service and the nodes that it waits for, ever less often, until it ends", async () => {
    const { cluster, stuck, loggedIn } = waiting();
    expect(loggedIn(9)).toEqual([]);
    expect(loggedIn(1)).toEqual([expect.stringContaining("the list of services on nodes 1, 2, 3.")]);
    await cluster.turns(5);
    expect(loggedIn(20)).toEqual([
      expect.stringContaining("30 s, and is still waiting for the service table on nodes 2, 3."),
    ]);
    stuck.delete(2);
    await cluster.turns(5);
    expect(loggedIn(600)).toEqual(Array(4).fill(expect.stringContaining("table on node 3.")));
    expect(loggedIn(3600)).toHaveLength(6);
    stuck.clear();
    cluster.bus.settle();
    expect(loggedIn(3600)).toEqual([]);
  });

  it("gives the id of a service that only others have", async () => {
    const { cluster, loggedIn } = waiting([]);
    await cluster.turns(5);
    expect(loggedIn(10)).toEqual([expect.stringContaining("the service with id 20 on nodes 2, 3.")]);
  });

  it("is not logged after a later one has ended", () => {
    const { cluster, loggedIn } = waiting();
    cluster.bus.install([1]);
    for (let i = 0; i < 5; i++) cluster.bus.rotate();
    expect(loggedIn(3600)).toEqual([]);
  });

  it("leaves no timer behind when the node stops", async () => {
    const { cluster, loggedIn } = waiting();
    await cluster.executive(1).close();
    expect(loggedIn(3600)).toEqual([]);
    cluster.bus.install([1, 2]);
    expect(loggedIn(3600)).toEqual([]);
  });
});

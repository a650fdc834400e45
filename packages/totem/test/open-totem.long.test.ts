import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { skipWithoutIpv6, waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished } from "vitest";
import { udpu } from "../src/index.ts";
import { openTotem, RingIdFile, totemConfig } from "../src/internal.ts";
import { envelope, freePort, MULTICAST_GROUP, openNodes, openTransport, TRANSPORTS } from "./socket-ring.ts";

describe("openTotem", () => {
  it.each(TRANSPORTS)(
    "takes netmtu from 576 to 65500, and packets of peers with another, %s",
    async (transport) => {
      const sizes = [576, 65_500, 1500];
      const settings = (i: number) => ({ netMtuBytes: sizes[i]! });
      const { nodes } = await openNodes(3, () => null, { transport, settings });
      await waitFor(() => nodes.every(({ totem }) => totem.members.length === 3));
      for (let i = 0; i < 20; i++)
        for (const [n, node] of nodes.entries()) node.send(`${n}:${i}:${"z".repeat(i * 10_000)}`);
      await waitFor(() => nodes.every(({ messages }) => messages.length === 60));
      expect(nodes[1]!.messages).toEqual(nodes[0]!.messages);
      expect(nodes[2]!.messages).toEqual(nodes[0]!.messages);
      expect(nodes.map(({ totem }) => totem.counters.malformed_rx)).toEqual([0, 0, 0]);
    },
  );

  for (const { name, sealed, transport } of [
    { name: "udpu, bare", sealed: false, transport: "udpu" },
    { name: "udpu, encrypted", sealed: true, transport: "udpu" },
    { name: "udp, bare", sealed: false, transport: "udp" },
    { name: "udp, encrypted", sealed: true, transport: "udp" },
  ] as const) {
    it(`forms a ring on loopback and keeps one order, ${name}`, async () => {
      const { nodes } = await openNodes(3, () => (sealed ? envelope(1) : null), { transport });
      await waitFor(() => nodes.every(({ totem }) => totem.members.length === 3));
      for (let i = 0; i < 200; i++)
        for (const [n, node] of nodes.entries()) node.send(`${n}:${i}:${"z".repeat(i * 20)}`);
      await waitFor(() => nodes.every(({ messages }) => messages.length === 600));
      expect(nodes[1]!.messages).toEqual(nodes[0]!.messages);
      expect(nodes[2]!.messages).toEqual(nodes[0]!.messages);
    });
  }

  it.each(TRANSPORTS)("tells the others when it leaves, %s", async (transport) => {
    const { nodes } = await openNodes(2, () => null, { transport });
    await waitFor(() => nodes.every(({ totem }) => totem.members.length === 2));
    await nodes[1]!.totem.leave();
    await waitFor(() => nodes[0]!.totem.members.length === 1);
    expect(nodes[0]!.logs.join()).toContain("left: node 2 (shut down)");
  });

  it("keeps nodes with different keys in separate rings, and both log why", async () => {
    const { nodes, network } = await openNodes(2, (i) => envelope(i));
    await waitFor(() => nodes.every(({ totem }) => totem.state === "operational"));
    await waitFor(() => nodes.every(({ logs }) => logs.some((line) => line.includes("invalid digest"))));
    expect(nodes.map(({ totem }) => totem.members)).toEqual([[1], [2]]);
    expect(nodes[0]!.logs.find((line) => line.includes("invalid digest"))).toContain(`${network}.2`);
    for (const { totem } of nodes) expect(totem.counters.malformed_rx).toBeGreaterThan(0);
  });

  it("drops garbage, logs it at most once a second, and continues", async () => {
    const { nodes, port, network } = await openNodes(1, () => null, { configured: 2 });
    await waitFor(() => nodes[0]!.totem.state === "operational");
    const socket = createSocket("udp4");
    onTestFinished(() => void socket.close());
    socket.bind(0, `${network}.2`);
    await once(socket, "listening");
    for (let i = 0; i < 50; i++) socket.send(Buffer.alloc(i, i), port, `${network}.1`);
    await waitFor(() => nodes[0]!.totem.counters.malformed_rx >= 49);
    const warnings = nodes[0]!.logs.filter((line) => line.startsWith("warning"));
    const complaints = warnings.filter((line) => line.includes(`${network}.2`));
    expect(complaints.length).toBe(1);
    nodes[0]!.send("alive");
    await waitFor(() => nodes[0]!.messages.length === 1);
  });

  it("ignores packets from addresses that are not members", async () => {
    const { nodes, port, network } = await openNodes(1, () => null, { configured: 2 });
    const { totem, logs } = nodes[0]!;
    const stranger = `${network}.77`;
    const member = `${network}.2`;
    for (const address of [stranger, member]) {
      const socket = createSocket("udp4").bind(0, address);
      onTestFinished(() => void socket.close());
      await once(socket, "listening");
      await new Promise((sent) => socket.send(Buffer.alloc(60, 1), port, `${network}.1`, sent));
    }
    await waitFor(() => logs.some((line) => line.includes("not in Totem's format") && line.includes(member)));
    expect(totem.counters.malformed_rx).toBe(1);
  });

  it.each(TRANSPORTS)(
    "splits when peers are blocked, and merges when they are not, %s",
    async (transport) => {
      const { nodes } = await openNodes(2, () => null, { transport });
      await waitFor(() => nodes.every(({ totem }) => totem.members.length === 2));
      nodes[0]!.driver.transport.block([2]);
      nodes[1]!.driver.transport.block([1]);
      await waitFor(() => nodes.every(({ totem }) => totem.members.length === 1));
      for (const { driver } of nodes) driver.transport.block([]);
      await waitFor(() => nodes.every(({ totem }) => totem.members.length === 2));
    },
  );

  it("accepts packets from any host in a multicast group, as C does (spec totem 15.1)", async () => {
    const { nodes, port, network } = await openNodes(1, () => null, { transport: "udp" });
    await waitFor(() => nodes[0]!.totem.state === "operational");
    const socket = createSocket("udp4");
    onTestFinished(() => void socket.close());
    socket.bind(0, `${network}.77`);
    await once(socket, "listening");
    socket.setMulticastInterface(`${network}.77`);
    socket.send(Buffer.alloc(60, 1), port, MULTICAST_GROUP);
    await waitFor(() => nodes[0]!.totem.counters.malformed_rx === 1);
    expect(nodes[0]!.logs.filter((line) => line.includes(`${network}.77`)).length).toBe(1);
  });

  it("forms an encrypted ring of one on an IPv6 address", async ({ skip }) => {
    skipWithoutIpv6(skip);
    const directory = mkdtempSync(join(tmpdir(), "totem-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const driver = await openTotem({
      transport: udpu({ port: await freePort("::1"), envelope: envelope(1) }),
      config: totemConfig(1),
      nodeId: 7,
      members: [{ nodeId: 7, addresses: ["::1"] }],
      ringIds: new RingIdFile(directory, 7),
      log: () => {},
      onFatal: () => {},
    });
    onTestFinished(() => driver.close());
    driver.start();
    const { totem } = driver;
    await waitFor(() => totem.state === "operational");
    expect(totem.members).toEqual([7]);
  });

  it("reports that the port is in use, and leaves nothing open", async () => {
    const { nodes, members, port, directory } = await openNodes(1, () => null);
    const second = {
      transport: udpu({ port }),
      config: totemConfig(1),
      nodeId: 1,
      members,
      ringIds: new RingIdFile(directory, 1),
      log: () => {},
      onFatal: () => {},
    };
    await expect(openTotem(second)).rejects.toThrow(/EADDRINUSE/);
    await nodes[0]!.driver.close();
    const again = await openTotem(second);
    await again.close();
  });

  it("counts multicasts that the system refuses, and logs the likely cause (spec totem 15.2)", async () => {
    // A socket may not send to this address unless broadcasting is enabled on it.
    const extraMembers = [{ nodeId: 9, addresses: ["255.255.255.255"] }];
    const settings = () => ({ tokenTimeoutMs: 300 });
    const { nodes, members, network } = await openNodes(1, () => null, { extraMembers, settings });
    const { driver, totem, logs } = nodes[0]!;
    await waitFor(() => totem.counters.continuous_sendmsg_failures > 30);
    await waitFor(() => totem.counters.firewall_enabled_or_nic_failure === 1);
    expect(logs.filter((line) => line.startsWith("warning")).at(-1)).toContain(
      "sending multicasts keeps failing",
    );
    await driver.setMemberList([...members, { nodeId: 9, addresses: [`${network}.9`] }]);
    await waitFor(() => totem.counters.continuous_sendmsg_failures === 0);
    await waitFor(() => totem.counters.firewall_enabled_or_nic_failure === 0);
  });

  it("starts although there is no route to a member", async () => {
    const { nodes } = await openNodes(1, () => null, {
      extraMembers: [{ nodeId: 9, addresses: ["192.0.2.9"] }],
    });
    await waitFor(() => nodes[0]!.totem.state === "operational");
    expect(nodes[0]!.logs.filter((line) => line.includes("is unavailable")).length).toBe(1);
  });

  it.each(TRANSPORTS)("reports which address it cannot bind, %s", async (transport) => {
    await expect(
      openTotem({
        transport: openTransport(transport, { port: 5405 }),
        config: totemConfig(1),
        nodeId: 1,
        members: [{ nodeId: 1, addresses: ["192.0.2.1"] }],
        ringIds: new RingIdFile(tmpdir(), 1),
        log: () => {},
        onFatal: () => {},
      }),
    ).rejects.toThrow(/EADDRNOTAVAIL.*192\.0\.2\.1.*waitForAddress/);
  });
});

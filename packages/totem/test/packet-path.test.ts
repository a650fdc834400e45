import { Socket } from "node:dgram";
import { waitFor } from "@corosync/lab-process";
import { loadNative } from "@corosync/native";
import { expect, it, onTestFinished, vi } from "vitest";
import { createRing, knet, type OpenTransport, packetPath, udpu } from "../src/index.ts";
import { loadPacketCalls } from "../src/internal.ts";
import { freePort, LONG_TIMEOUTS, loopbackNetwork } from "./socket-ring.ts";

const native = (await loadNative())!;
type Choice = { openDatagramSocket?: null };
const TRANSPORTS = {
  udpu: (port: number, choice: Choice) => udpu({ port, ...choice }),
  knet: (port: number, choice: Choice) => knet({ links: [{ port }], ...choice }),
};

/** Sends 2 MB, which is many windows, from each of two members to the other. */
async function exchange(transports: readonly OpenTransport[]) {
  const network = loopbackNetwork();
  const members = [1, 2].map((nodeId) => ({ nodeId, addresses: [`${network}.${nodeId}`] }));
  const options = { members, secret: "s".repeat(32), settings: LONG_TIMEOUTS };
  const rings = await Promise.all(
    transports.map((transport, at) => createRing({ ...options, nodeId: at + 1, transport })),
  );
  onTestFinished(async () => void (await Promise.all(rings.map((ring) => ring.close()))));
  const message = Buffer.alloc(1_000_000, "0123456789abcdefg");
  let received = 0;
  for (const ring of rings) ring.on("message", ({ data }) => (received += Number(message.equals(data))));
  await Promise.all(rings.map((ring) => ring.waitForMembers(2)));
  for (const ring of [...rings, ...rings]) await ring.multicast(message);
  await waitFor(() => received === 8);
}

function spyOn<T extends object>(owner: T, name: keyof T) {
  const spy = vi.spyOn(owner as Record<string, () => unknown>, name as string);
  onTestFinished(() => spy.mockRestore());
  return spy;
}

it("reports the native path", async () => {
  expect(await packetPath()).toEqual({ sockets: "native", crypto: "native", reason: null });
});

it.each(["udpu", "knet"] as const)(
  "a ring on %s uses native sockets and OpenSSL by default",
  async (name) => {
    const transport = TRANSPORTS[name](await freePort("0.0.0.0"), {});
    const [nodeSend, hmac] = [spyOn(Socket.prototype, "send"), spyOn(native.openssl!, "hmac")];
    await exchange([transport, transport]);
    expect(nodeSend).not.toHaveBeenCalled();
    expect(hmac).toHaveBeenCalledTimes(2);
  },
);

it.each(["udpu", "knet"] as const)("members with either kind of socket share a ring on %s", async (name) => {
  const port = await freePort("0.0.0.0");
  const open = spyOn(native, "openDatagramSocket");
  await exchange([TRANSPORTS[name](port, {}), TRANSPORTS[name](port, { openDatagramSocket: null })]);
  expect(open).toHaveBeenCalledOnce();
});

it("a thread that can be terminated gets Node's sockets, and the native OpenSSL", async () => {
  expect(await loadPacketCalls(true)).toMatchObject({
    openDatagramSocket: null,
    openssl: native.openssl,
    reason: expect.stringContaining("worker thread"),
  });
});

it("a process without the permission for the network gets Node's sockets, which enforce that", async () => {
  Object.assign(process, { permission: { has: (scope: string) => scope !== "net" } });
  onTestFinished(() => void Reflect.deleteProperty(process, "permission"));
  expect(await packetPath()).toMatchObject({
    sockets: "node",
    reason: expect.stringContaining("permission"),
  });
});

it.each(["bun", "deno"])("%s gets Node's modules", async (runtime) => {
  process.versions[runtime] = "1.0.0";
  onTestFinished(() => void delete process.versions[runtime]);
  expect(await packetPath()).toEqual({
    sockets: "node",
    crypto: "node",
    reason: `unsupported runtime: ${runtime}`,
  });
});

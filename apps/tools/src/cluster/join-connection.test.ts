import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import { PskListener } from "@corosync/ipc/tls";
import { describe, expect, it, onTestFinished } from "vitest";
import { acceptJoin, connectToInviter } from "./join-connection.ts";
import { newSecret } from "./token.ts";

const address = "127.0.0.1";
const TIMEOUT_MS = 30_000;

async function listen() {
  const secret = newSecret();
  const listener = await PskListener.open(address, 0, secret);
  onTestFinished(() => listener.close());
  return { listener, token: { address, port: listener.port, secret } };
}

function stranger(port: number, localAddress = address): Socket {
  return connect({ host: address, port, localAddress })
    .on("error", () => undefined)
    .resume();
}

const closed = (socket: Socket) => new Promise((resolve) => socket.once("close", resolve));

describe("the connection of a join", () => {
  it("is handed out only to a peer that knows the secret", async () => {
    const { listener, token } = await listen();
    await expect(connectToInviter({ ...token, secret: newSecret() })).rejects.toThrow();
    const withoutSecret = connectTls({ host: address, port: token.port, rejectUnauthorized: false });
    await expect(once(withoutSecret, "secureConnect")).rejects.toThrow();
    await closed(stranger(token.port).end(randomBytes(2000)));
    const client = await connectToInviter(token);
    client.send({ first: true });
    expect(await (await acceptJoin(listener))?.receive(TIMEOUT_MS)).toEqual({ first: true });
    client.close();
  });

  it("is not made to a server that shows a certificate in place of the secret", async () => {
    const pem = readFileSync(new URL("../../test/vectors/exporter-tls.pem", import.meta.url));
    const server = createTlsServer({ key: pem, cert: pem }).listen(0, address);
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    await expect(connectToInviter({ address, port, secret: newSecret() })).rejects.toThrow("certificate");
  });

  it("uses an ephemeral key exchange", async () => {
    const { token } = await listen();
    const pskCallback = () => ({ psk: token.secret, identity: "test" });
    // OpenSSL 3.5 prefers a post-quantum group, which `getEphemeralKeyInfo` may not report.
    const socket = connectTls({ host: address, port: token.port, pskCallback, ecdhCurve: "X25519" });
    await once(socket, "secureConnect");
    expect(socket.getProtocol()).toBe("TLSv1.3");
    expect(socket.getEphemeralKeyInfo()).toHaveProperty("size");
    socket.destroy();
  });

  // Only Linux has further loopback addresses by default.
  it.runIf(process.platform === "linux")("survives a flood of connections during its handshake", async () => {
    const { listener, token } = await listen();
    // The proxy holds back the invited host's handshake, so that its connection is the oldest.
    const slow = stranger(token.port).pause();
    await once(slow, "connect");
    const flood = Array.from({ length: 100 }, () => stranger(token.port, "127.0.0.9"));
    await Promise.all(flood.slice(0, 30).map(closed));
    const proxy = createServer((socket) =>
      socket
        .on("error", () => undefined)
        .pipe(slow)
        .pipe(socket),
    );
    onTestFinished(() => void proxy.close());
    await once(proxy.listen(0, address), "listening");
    const client = await connectToInviter({ ...token, port: (proxy.address() as AddressInfo).port });
    expect(await acceptJoin(listener)).not.toBeNull();
    client.close();
  });

  it.each([
    ["too long", { text: "x".repeat(1 << 20) }, TIMEOUT_MS],
    ["late", null, 1],
  ])("ends when a message is %s", async (_title, message, timeoutMs) => {
    const { listener, token } = await listen();
    const client = await connectToInviter(token);
    if (message !== null) client.send(message);
    expect(await (await acceptJoin(listener))?.receive(timeoutMs)).toBeNull();
    expect(await client.receive(TIMEOUT_MS)).toBeNull();
  });
});

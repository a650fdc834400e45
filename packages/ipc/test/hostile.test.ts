import { u32 } from "@corosync/codec";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { ByteSink } from "../src/protocol/byte-channel.ts";
import { ACCEPTED } from "../src/protocol/connection.ts";
import { Errno } from "../src/protocol/errno.ts";
import {
  CHALLENGE_BYTES,
  encodeFrame,
  FRAME_HEADER_BYTES,
  FrameType,
  writeFrameHeader,
} from "../src/protocol/frame.ts";
import {
  AnswerAt,
  AUTHENTICATE,
  CONNECTION_REQUEST_BYTES,
  encodeConnectionRequest,
  FEATURE_PROVE_IDENTITY,
  HeadAt,
  LIBQB_REPLY_BYTES,
  NO_FEATURES,
} from "../src/protocol/handshake.ts";
import type { IdentityCheck } from "../src/protocol/identity-proof.ts";
import { DISCONNECT_ID, MessageHeader, REQUEST_HEADER_BYTES } from "../src/protocol/message.ts";
import { IpcServer } from "../src/server/ipc-server.ts";
import type { ServerLimits } from "../src/server/limits.ts";
import { MemoryChannel } from "../src/transports/memory/memory-transport.ts";
import { UNKNOWN_PID } from "../src/transports/stream/identity.ts";
import { Echo, EXTRA_RESPONSE_BYTES, SHORT_REQUEST_BYTES, shortRequest } from "./echo.ts";
import { ManualLoop } from "./manual-loop.ts";
import { request } from "./messages.ts";

const CONNECTION_REQUEST = encodeConnectionRequest(1_048_576, NO_FEATURES);
const LIBQB_CONNECTION_REQUEST = Buffer.from("ffffffff0000000018000000000000000000100000000000", "hex");
const ANSWER_BYTES = 40;
const ANY_ID = 1;
const RESERVED_ID = -1;
const UNKNOWN_FRAME_TYPE: number = 0x63;

function requestFrameHeader(lengthBytes: number): Uint8Array {
  const header = new Uint8Array(FRAME_HEADER_BYTES);
  writeFrameHeader(new DataView(header.buffer), 0, FrameType.request, lengthBytes);
  return header;
}

/** A short request whose header declares the given size. */
function requestDeclaring(size: number): Uint8Array {
  const bytes = request(ANY_ID, SHORT_REQUEST_BYTES);
  new DataView(bytes.buffer).setInt32(MessageHeader.sizeAt, size, true);
  return bytes;
}

/** A peer that sends arbitrary bytes and records the bytes it receives. */
class RawPeer implements ByteSink {
  readonly channel: MemoryChannel;
  got = Buffer.alloc(0);
  over = false;

  constructor(loop: ManualLoop, server: IpcServer, uid?: number) {
    const { near, far } = MemoryChannel.pair(loop);
    this.channel = near;
    near.sink = this;
    server.accept(far, uid === undefined ? null : { pid: 1, uid, gid: uid });
    loop.run();
  }
  received(bytes: Uint8Array): void {
    this.got = Buffer.concat([this.got, bytes]);
  }
  written(): void {}
  ended(): void {
    this.over = true;
    this.channel.end();
  }
  gone(): void {}
}

describe("a hostile peer", () => {
  let loop = new ManualLoop();
  let echo = new Echo();
  let lines: string[] = [];
  let server = newServer();

  function newServer(limits: Partial<ServerLimits> = {}, identity: IdentityCheck | null = null): IpcServer {
    let id = 0;
    return new IpcServer({
      service: "cpg",
      handler: echo,
      loop,
      log: (level, text) => lines.push(`${level}: ${text}`),
      limits,
      identity,
      nextConnectionId: () => ++id,
    });
  }

  function send(peer: RawPeer, ...parts: readonly Uint8Array[]): void {
    for (const part of parts) peer.channel.write(part);
    loop.run();
  }

  let bystander = new RawPeer(loop, server);

  beforeEach(() => {
    loop = new ManualLoop();
    echo = new Echo();
    lines = [];
    server = newServer();
    bystander = new RawPeer(loop, server);
    send(bystander, CONNECTION_REQUEST);
  });

  // Whatever the hostile peer did, another client must still be served.
  afterEach(() => {
    send(bystander, encodeFrame(FrameType.request, shortRequest(77)));
    expect(bystander.got.length).toBe(
      ANSWER_BYTES + FRAME_HEADER_BYTES + SHORT_REQUEST_BYTES + EXTRA_RESPONSE_BYTES,
    );
    expect(bystander.over).toBe(false);
  });

  it.each<[what: string, attack: (peer: RawPeer) => void, reason: RegExp]>([
    [
      "no connection request",
      (peer) => send(peer, Buffer.from("GET / HTTP/1.1\r\nHost: \r\n")),
      /invalid connection request \(id 542393671\)/,
    ],
    [
      "bytes after the connection request",
      (peer) => send(peer, Buffer.concat([CONNECTION_REQUEST, CONNECTION_REQUEST])),
      /longer than 24 bytes/,
    ],
    [
      "a frame longer than allowed",
      (peer) => send(peer, CONNECTION_REQUEST, requestFrameHeader(2_130_706_432)),
      /frame of 2130706432 bytes exceeds the limit of 1048576/,
    ],
    [
      "an unknown frame",
      (peer) =>
        send(
          peer,
          CONNECTION_REQUEST,
          encodeFrame(UNKNOWN_FRAME_TYPE as FrameType, request(ANY_ID, SHORT_REQUEST_BYTES)),
        ),
      /type or flags 0x63/,
    ],
    [
      "a response",
      (peer) =>
        send(peer, CONNECTION_REQUEST, encodeFrame(FrameType.response, request(ANY_ID, SHORT_REQUEST_BYTES))),
      /response frame from a client/,
    ],
    [
      "an unrequested proof",
      (peer) => send(peer, CONNECTION_REQUEST, encodeFrame(FrameType.identityProof, new Uint8Array(0))),
      /identityProof frame/,
    ],
    [
      "a request without a header",
      (peer) =>
        send(
          peer,
          CONNECTION_REQUEST,
          encodeFrame(FrameType.request, new Uint8Array(REQUEST_HEADER_BYTES - 1)),
        ),
      /15 bytes is shorter than its header/,
    ],
    [
      "a request of another size",
      (peer) =>
        send(
          peer,
          CONNECTION_REQUEST,
          encodeFrame(FrameType.request, requestDeclaring(SHORT_REQUEST_BYTES + 1)),
        ),
      /request 1 declares 25 bytes but has 24/,
    ],
    [
      "a negative id",
      (peer) =>
        send(
          peer,
          CONNECTION_REQUEST,
          encodeFrame(FrameType.request, request(RESERVED_ID, SHORT_REQUEST_BYTES)),
        ),
      /reserved id -1/,
    ],
    [
      "libqb's disconnect",
      (peer) =>
        send(
          peer,
          CONNECTION_REQUEST,
          encodeFrame(FrameType.request, request(DISCONNECT_ID, SHORT_REQUEST_BYTES)),
        ),
      /asked to be disconnected/,
    ],
  ])("that sends %s is disconnected", (_, attack, reason) => {
    const peer = new RawPeer(loop, server);
    attack(peer);
    expect(peer.over).toBe(true);
    expect(echo.taken).toEqual([]);
    expect(lines).toEqual([expect.stringMatching(/^warning: ipc cpg: client 2 disconnected: /)]);
    expect(lines[0]).toMatch(reason);
    expect(echo.closed.length).toBe(echo.opened.length - 1);
  });

  it("that sends an incomplete connection request is disconnected after the timeout", () => {
    const silent = new RawPeer(loop, server);
    send(silent, CONNECTION_REQUEST.subarray(0, CONNECTION_REQUEST_BYTES - 1));
    loop.advance(9_999);
    expect(silent.over).toBe(false);
    loop.advance(1);
    expect(silent.over).toBe(true);
    expect(lines).toEqual([expect.stringMatching(/client 2 disconnected: handshake timed out/)]);
  });

  it("that sends its connection request byte by byte is accepted", () => {
    const slow = new RawPeer(loop, server);
    for (const byte of CONNECTION_REQUEST) send(slow, Uint8Array.of(byte));
    expect(slow.got.length).toBe(ANSWER_BYTES);
    send(slow, encodeFrame(FrameType.request, shortRequest(5)));
    expect(echo.taken).toEqual([5]);
    loop.advance(60_000);
    expect(slow.over).toBe(false);
  });

  it("that uses an unsupported version is refused", () => {
    const peer = new RawPeer(loop, server);
    const requestOfVersionZero = CONNECTION_REQUEST.slice().fill(
      0,
      HeadAt.version,
      HeadAt.version + u32.size,
    );
    send(peer, requestOfVersionZero);
    expect(peer.got.readInt32LE(AnswerAt.error)).toBe(-Errno.EINVAL);
    expect(peer.over).toBe(true);
  });

  it("that floods is logged ten times a second, and the rest is counted", () => {
    for (let n = 0; n < 100; n++) send(new RawPeer(loop, server), new Uint8Array(CONNECTION_REQUEST_BYTES));
    expect(lines.length).toBe(10);
    loop.advance(1000);
    send(new RawPeer(loop, server), new Uint8Array(CONNECTION_REQUEST_BYTES));
    expect(lines.slice(10)).toEqual([expect.stringMatching(/\(90 more suppressed\)$/)]);
  });

  it("that keeps flooding is logged ever more rarely", () => {
    for (let n = 0; n < 3600; n++) {
      send(new RawPeer(loop, server), new Uint8Array(CONNECTION_REQUEST_BYTES));
      loop.advance(1000);
    }
    expect(lines.length).toBeLessThan(150);
  });

  it("that is not authorized never evicts the handshake of a client", () => {
    server = newServer({ connections: 2 });
    server.handler.accept = (credentials) => (credentials?.uid === 1 ? ACCEPTED : -Errno.EACCES);
    const peers = [1, 2, 2, 1, 2].map((uid) => new RawPeer(loop, server, uid));
    expect(peers.map((peer) => peer.over)).toEqual([false, true, true, false, true]);
  });

  it("that stays silent times out, or is evicted by a new connection", () => {
    server = newServer({ connections: 5 });
    const peers = Array.from({ length: 8 }, () => new RawPeer(loop, server));
    expect(peers.map((peer) => peer.over)).toEqual([true, true, true, false, false, false, false, false]);
    expect(lines.at(-1)).toMatch(
      /the connection limit was reached, and this client had not finished its handshake/,
    );
    const client = new RawPeer(loop, server);
    send(client, CONNECTION_REQUEST);
    expect(peers[3]!.over).toBe(true);
    expect(peers[4]!.over).toBe(false);
    loop.advance(10_000);
    expect(peers.every((peer) => peer.over)).toBe(true);
    expect(client.got.length).toEqual(ANSWER_BYTES);
    expect(client.over).toBe(false);
  });

  it("that uses libqb is refused with ENOTSUP in one write", () => {
    const peer = new RawPeer(loop, server);
    const sizes: number[] = [];
    peer.received = (bytes) => {
      sizes.push(bytes.length);
      peer.got = Buffer.from(bytes);
    };
    send(peer, LIBQB_CONNECTION_REQUEST);
    expect(sizes).toEqual([LIBQB_REPLY_BYTES]);
    expect(peer.got.readInt32LE(HeadAt.id)).toEqual(AUTHENTICATE);
    expect(peer.got.readInt32LE(HeadAt.size)).toBe(LIBQB_REPLY_BYTES);
    expect(peer.got.readInt32LE(AnswerAt.error)).toEqual(-Errno.ENOTSUP);
    expect(peer.over).toBe(true);
  });

  it("cannot break anything with random bytes after the connection request", async () => {
    await fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 60 }), { maxLength: 10 }), (chunks) => {
        const peer = new RawPeer(loop, server);
        send(peer, CONNECTION_REQUEST, ...chunks);
        peer.channel.destroy();
        loop.run();
        expect(echo.closed.length).toBe(echo.opened.length - 1);
      }),
    );
  });

  describe("that must prove its identity", () => {
    const CHALLENGE_FRAME_HEX = `1000000010000000${"07".repeat(CHALLENGE_BYTES)}`;
    const ADMISSION_FRAME_HEX = "040000001200000000000000";
    const ADMISSION_AT = ANSWER_BYTES + FRAME_HEADER_BYTES + CHALLENGE_BYTES;
    const PROOF = encodeFrame(FrameType.identityProof, new Uint8Array(0));
    const connectionRequest = encodeConnectionRequest(1_048_576, FEATURE_PROVE_IDENTITY);
    let found: Promise<{ pid: number; uid: number; gid: number } | null> = Promise.resolve(null);

    beforeEach(() => {
      found = Promise.resolve({ pid: UNKNOWN_PID, uid: 42, gid: 43 });
      server = newServer(
        {},
        { challenge: () => new Uint8Array(CHALLENGE_BYTES).fill(7), owner: () => found },
      );
    });

    async function checked(): Promise<void> {
      await found.catch(() => null);
      await Promise.resolve();
      loop.run();
    }

    it("is challenged, identified, authorized and accepted", async () => {
      const judged: unknown[] = [];
      echo.accept = (...args: unknown[]) => {
        judged.push(...args);
        return ACCEPTED;
      };
      const peer = new RawPeer(loop, server);
      send(peer, connectionRequest);
      expect(peer.got.subarray(ANSWER_BYTES).toString("hex")).toBe(CHALLENGE_FRAME_HEX);
      send(peer, PROOF);
      await checked();
      expect(judged).toEqual([{ pid: UNKNOWN_PID, uid: 42, gid: 43 }]);
      expect(peer.got.subarray(ADMISSION_AT).toString("hex")).toBe(ADMISSION_FRAME_HEX);
      send(peer, encodeFrame(FrameType.request, shortRequest(5)));
      expect(echo.taken).toEqual([5]);
      expect(echo.opened.at(-1)!.credentials).toEqual({ pid: UNKNOWN_PID, uid: 42, gid: 43 });
    });

    it("is notified when it is refused", async () => {
      echo.verdict = -Errno.EACCES;
      const peer = new RawPeer(loop, server);
      send(peer, connectionRequest, PROOF);
      await checked();
      expect(peer.got.readInt32LE(ADMISSION_AT + FRAME_HEADER_BYTES)).toBe(-Errno.EACCES);
      expect(peer.over).toBe(true);
      expect(echo.opened.length).toBe(1);
    });

    it("may not send requests before that", async () => {
      const early = encodeFrame(FrameType.request, shortRequest(5));
      const one = new RawPeer(loop, server);
      const two = new RawPeer(loop, server);
      const three = new RawPeer(loop, server);
      send(one, connectionRequest, early);
      send(two, connectionRequest, Buffer.concat([PROOF, early]));
      send(three, connectionRequest, PROOF, early);
      await checked();
      expect(one.over).toBe(true);
      expect(two.over).toBe(true);
      expect(three.over).toBe(true);
      expect(echo.taken).toEqual([]);
      expect(lines.length).toBe(3);
    });

    it("is disconnected when the identity check fails", async () => {
      found = Promise.reject(new Error("no such place"));
      const unlucky = new RawPeer(loop, server);
      send(unlucky, connectionRequest, PROOF);
      await checked();
      expect(unlucky.over).toBe(true);
      expect(lines).toEqual([expect.stringMatching(/cannot check the client's identity/)]);
    });

    it("is not admitted if it leaves during the check", async () => {
      found = Promise.resolve(null);
      const leaving = new RawPeer(loop, server);
      send(leaving, connectionRequest, PROOF);
      leaving.channel.destroy();
      loop.run();
      await checked();
      expect(echo.opened.length).toBe(1);
    });
  });

  it("leaves no timer behind", () => {
    const peer = new RawPeer(loop, server);
    send(peer, CONNECTION_REQUEST);
    peer.channel.destroy();
    loop.run();
    expect(loop.timers).toBe(0);
  });
});

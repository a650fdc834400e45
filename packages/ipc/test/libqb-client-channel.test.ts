import { ByteSpan } from "@corosync/codec";
import { expect, it } from "vitest";
import { IpcClient } from "../src/client/ipc-client.ts";
import type { ByteChannel } from "../src/protocol/byte-channel.ts";
import { FlowControl } from "../src/protocol/connection.ts";
import { FrameReader } from "../src/protocol/frame-reader.ts";
import { type ClientRingBuffers, LibqbClientChannel } from "../src/transports/libqb/client-channel.ts";
import {
  COMMITTED,
  MESSAGE_HEADER_BYTES,
  MESSAGE_LENGTH_AT,
  MESSAGE_MARK_AT,
  WORD_BYTES,
} from "../src/transports/libqb/ring-buffer.ts";
import { POST } from "./echo.ts";
import { ManualLoop } from "./manual-loop.ts";
import { EVENT_ID, fillReply, REPLY_NUMBER_AT, request } from "./messages.ts";

const MAX_MESSAGE_BYTES = 1024;
const EVENT_BYTES = 40;

/** A client on the ring buffers of a C daemon that does nothing by itself. */
function clientOfStalledDaemon() {
  const loop = new ManualLoop();
  const events = new Uint8Array(4096);
  const requests = { wordCount: 1024, messageCount: 0, flowControl: FlowControl.open };
  const buffers: ClientRingBuffers = {
    request: Object.assign(requests, {
      write: () => undefined,
      readWord: () => 0,
      post(_nextWord: number, count: number) {
        requests.messageCount += count;
      },
    }),
    response: { wordCount: 1024, holdsMessage: () => false, read: () => undefined, release: () => undefined },
    event: {
      wordCount: 1024,
      read: (into, fromWord) =>
        into.set(events.subarray(fromWord * WORD_BYTES, fromWord * WORD_BYTES + into.length)),
      release: () => undefined,
    },
    close: () => undefined,
  };
  const nothing = () => undefined;
  const socket: ByteChannel & { destroyed: boolean } = {
    sink: { received: nothing, written: nothing, ended: nothing, gone: nothing },
    destroyed: false,
    write: nothing,
    pause: nothing,
    resume: nothing,
    end: nothing,
    destroy() {
      this.destroyed = true;
    },
  };
  const channel = new LibqbClientChannel(socket, buffers, MAX_MESSAGE_BYTES, loop);
  const handshake = { maxMessageBytes: MAX_MESSAGE_BYTES, reader: new FrameReader(MAX_MESSAGE_BYTES) };
  const client = new IpcClient(channel, handshake, loop);
  channel.sink = client;
  return { loop, buffers, events, requests, socket, client };
}

it("does not disconnect before a stalled daemon has read the requests", () => {
  const { loop, requests, socket, client } = clientOfStalledDaemon();
  client.send(40).write(0, request(POST, 40));
  loop.run();
  expect(requests.messageCount).toBe(1);
  expect(client.pendingBytes > 0).toBe(true);
  void client.close();
  for (let second = 0; second < 20; second++) loop.advance(1000);
  expect(socket.destroyed).toBe(false);
  requests.messageCount = 0;
  loop.advance(10);
  expect(client.pendingBytes).toBe(0);
  expect(socket.destroyed).toBe(true);
});

it("names an unknown error of the ring buffers, and does not blame the daemon", async () => {
  const { buffers, socket, client } = clientOfStalledDaemon();
  buffers.event.read = () => {
    throw new TypeError("unexpected");
  };
  socket.sink.received(new Uint8Array(1));
  socket.sink.gone();
  expect((await client.closed)?.message).toBe(
    "connection lost: CS_ERR_LIBRARY. Caused by TypeError: unexpected",
  );
});

it("delivers the remaining events of a closed daemon, even while paused", () => {
  const { loop, events, socket, client } = clientOfStalledDaemon();
  const numbers: number[] = [];
  client.onEvent = (event) => numbers.push(event.u32(REPLY_NUMBER_AT));
  client.pause();
  loop.run();
  for (const number of [0, 1, 2]) {
    const at = number * (MESSAGE_HEADER_BYTES + EVENT_BYTES);
    const header = new DataView(events.buffer, at);
    header.setUint32(MESSAGE_LENGTH_AT, EVENT_BYTES, true);
    header.setUint32(MESSAGE_MARK_AT, COMMITTED, true);
    fillReply(new ByteSpan(events, at + MESSAGE_HEADER_BYTES, EVENT_BYTES), EVENT_ID, number);
  }
  socket.sink.received(new Uint8Array(3));
  loop.run();
  expect(numbers).toEqual([]);
  socket.sink.ended(null);
  expect(numbers).toEqual([0, 1, 2]);
});

it("counts a request as sent at exit only when the daemon has taken it, because C drops it otherwise", () => {
  const { requests, client } = clientOfStalledDaemon();
  const outbox = client.outbox!;
  const message = request(POST, 32);
  for (let sent = 0; sent < 20; sent++) client.send(message.length).write(0, message);
  outbox.flushAtExit();
  const taken: number[] = [];
  while (outbox.advance() > 0) {
    expect(outbox.advance()).toBeGreaterThan(0);
    taken.push(requests.messageCount);
    requests.messageCount = 0;
  }
  expect(taken).toEqual([12, 8]);
  client.gone();
});

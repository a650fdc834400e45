/** A libqb client waits, spinning, while its socket is full. */
import { once } from "node:events";
import { closeSync, fstatSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished, vi } from "vitest";
import { listenStream, serviceAddress } from "../src/index.ts";
import { FlowControl } from "../src/protocol/connection.ts";
import { encodeFrame, FrameType } from "../src/protocol/frame.ts";
import { decodeAnswer, encodeConnectionRequest, NO_FEATURES } from "../src/protocol/handshake.ts";
import { RESPONSE_HEADER_BYTES } from "../src/protocol/message.ts";
import { FileRingBuffer } from "../src/transports/libqb/file-ring-buffer.ts";
import {
  RING_BUFFER_HEADER_BYTES,
  RingBufferWriter,
  WORD_BYTES,
} from "../src/transports/libqb/ring-buffer.ts";
import { ASK, Echo, POST } from "./echo.ts";
import { memoryOfFiles, ownCredentials, withoutMagic } from "./libqb-transport.ts";
import { request } from "./messages.ts";

const FILE_BYTES = 2048;
/** Several times what a ring buffer holds. */
const FILES = 2000;
/** A client that waits for this many turns of the server's event loop is held for more than its share. */
const MAX_WAIT_TURNS = 100;

async function connectSender(id = POST) {
  const directory = mkdtempSync(join(tmpdir(), "corosync-ipc-"));
  const address = serviceAddress("test", directory);
  const echo = new Echo();
  const server = await listenStream({
    service: "test",
    address,
    handler: echo,
    limits: { requestsPerTurn: 16 },
    getPeerCredentials: ownCredentials,
    sharedMemory: () => memoryOfFiles,
  });
  const socket = connect(address);
  socket.write(withoutMagic(encodeConnectionRequest(1_048_576, NO_FEATURES)));
  const answer = decodeAnswer(new Uint8Array((await once(socket, "data"))[0]));
  if (answer.kind !== "libqb") throw new Error("not let in");
  const header = openSync(`${answer.paths.request}-header`, "r+");
  const data = openSync(`${answer.paths.request}-data`, "r+");
  onTestFinished(async () => {
    socket.destroy();
    await server.close();
    for (const descriptor of [header, data]) closeSync(descriptor);
    rmSync(directory, { recursive: true });
  });
  const words = memoryOfFiles.shareWords(header, RING_BUFFER_HEADER_BYTES);
  const writer = new RingBufferWriter(
    new FileRingBuffer(header, data, words, fstatSync(data).size / WORD_BYTES),
  );
  const sent: number[] = [];

  /** Bypasses Node's queue. @returns false if the socket is full */
  function notify(): boolean {
    try {
      return writeSync(Reflect.get(socket, "_handle").fd, Uint8Array.of(0)) === 1;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EAGAIN") return false;
      throw error;
    }
  }

  /** Sends as libqb does, and lets the server run only while the socket is full. */
  async function sendFiles(): Promise<"sent" | "try again" | "held"> {
    for (let file = 0; file < FILES; file++) {
      const frame = encodeFrame(FrameType.request, request(id, FILE_BYTES, sent.length));
      if (writer.write(frame, 0).count === 0) return "try again";
      sent.push(sent.length);
      for (let turns = 0; !notify(); turns++) {
        if (turns === MAX_WAIT_TURNS) return "held";
        await nextTurn();
      }
    }
    return "sent";
  }
  return { echo, server, socket, sent, sendFiles };
}

it("paces a client that is faster than the server, so that its ring buffer does not fill up", {
  tags: "slow",
}, async () => {
  const { echo, sent, sendFiles } = await connectSender();
  expect(await sendFiles()).toBe("sent");
  await waitFor(() => expect(echo.taken).toEqual(sent));
});

it("keeps making room for the small requests of a client that reads no events", async () => {
  const { echo, sendFiles } = await connectSender();
  // The wait for a client to read ends by a timer.
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  for (let file = 0; file < FILES; file++) echo.opened[0]!.event(FILE_BYTES);
  expect(await sendFiles()).toBe("sent");
});

it.each(["open", "offForBulk"] as const)(
  "lets a paced client try again while its requests wait for the ring, with flow control %s",
  async (word) => {
    const { echo, server, sent, sendFiles } = await connectSender();
    await sendFiles();
    server.setFlowControl(FlowControl[word]);
    const release = echo.hold(server);
    expect(await sendFiles()).toBe("try again");
    release();
    await waitFor(() => expect(echo.taken).toEqual(sent));
  },
);

it("lets a client that reads no responses try again, and notices its death", async () => {
  const { echo, socket, sendFiles } = await connectSender(ASK);
  expect(await sendFiles()).toBe("try again");
  socket.destroy();
  await waitFor(() => expect(echo.closed).toHaveLength(1));
});

it.each([{ getsEvent: false }, { getsEvent: true }])(
  "notices the death of a paced client after all its requests: %j",
  async ({ getsEvent }) => {
    const { echo, socket, sent, sendFiles } = await connectSender();
    await sendFiles();
    socket.destroy();
    if (getsEvent) echo.opened[0]!.event(RESPONSE_HEADER_BYTES);
    await waitFor(() => expect(echo.closed).toHaveLength(1));
    expect(echo.taken).toEqual(sent);
  },
);

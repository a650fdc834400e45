import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, rmSync, truncateSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, expect, it } from "vitest";
import { listenStream, serviceAddress, type TransportServer } from "../src/index.ts";
import { Errno } from "../src/protocol/errno.ts";
import {
  decodeAnswer,
  encodeConnectionRequest,
  LIBQB_REPLY_BYTES,
  type LibqbReply,
  NO_FEATURES,
} from "../src/protocol/handshake.ts";
import { WORD_BYTES } from "../src/transports/libqb/ring-buffer.ts";
import type { SharedMemory } from "../src/transports/libqb/shared-memory.ts";
import { ASK, Echo, shortRequest } from "./echo.ts";
import { connectLibqb, memoryOfFiles, ownCredentials, withoutMagic } from "./libqb-transport.ts";
import { isReply, request } from "./messages.ts";

/** A client announces each request with one byte on the socket. */
const ONE_NOTIFICATION = Uint8Array.of(1);
const SEED = Number(process.env["TEST_SEED"]);

let directory: string;
let echo: Echo;
let lines: string[];
let server: TransportServer;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "corosync-ipc-"));
  echo = new Echo();
  lines = [];
  server = await listen(memoryOfFiles);
});

afterEach(async () => {
  await server.close();
  rmSync(directory, { recursive: true, force: true });
});

function listen(memory: SharedMemory): Promise<TransportServer> {
  return listenStream({
    service: "test",
    address: serviceAddress("test", directory),
    handler: echo,
    log: (_level, text) => lines.push(text),
    getPeerCredentials: ownCredentials,
    sharedMemory: () => memory,
  });
}

/** Counts the ring buffer folders of this process. Those of other processes may change during a test. */
function ringFolders(): number {
  return readdirSync("/dev/shm").filter((name) => name.startsWith(`qb-${process.pid}-`)).length;
}

/** An accepted libqb client that is free to break the protocol. */
async function intruder(): Promise<{ socket: Socket; paths: LibqbReply["paths"] }> {
  const socket = connect(serviceAddress("test", directory));
  socket.on("error", () => undefined);
  socket.write(withoutMagic(encodeConnectionRequest(1_048_576, NO_FEATURES)));
  let reply = Buffer.alloc(0);
  while (reply.length < LIBQB_REPLY_BYTES) {
    const [bytes] = (await once(socket, "data")) as [Buffer];
    reply = Buffer.concat([reply, bytes]);
  }
  const answer = decodeAnswer(new Uint8Array(reply));
  if (answer.kind !== "libqb") throw new Error("not let in");
  return { socket, paths: answer.paths };
}

const ATTEMPTS: readonly [
  title: string,
  attempt: (paths: LibqbReply["paths"]) => Uint8Array,
  reason: RegExp,
][] = [
  [
    "announces a request that it has not written",
    () => ONE_NOTIFICATION,
    /an announced message is not in the ring buffer/,
  ],
  [
    "announces more requests than fit",
    () => new Uint8Array(200_000),
    /not in the ring buffer|more than its ring buffer can hold/,
  ],
  [
    "truncates its requests",
    ({ request }) => {
      truncateSync(`${request}-data`, SEED % 4096);
      return ONE_NOTIFICATION;
    },
    /the client truncated its ring buffer files|not in the ring buffer/,
  ],
  [
    "truncates the header of its requests",
    ({ request }) => {
      truncateSync(`${request}-header`, SEED % WORD_BYTES);
      return ONE_NOTIFICATION;
    },
    /an announced message is not in the ring buffer/,
  ],
  [
    "truncates everything",
    ({ request, response, event }) => {
      for (const ring of [request, response, event])
        for (const part of ["header", "data"]) truncateSync(`${ring}-${part}`, SEED % WORD_BYTES);
      return ONE_NOTIFICATION;
    },
    /the client truncated its ring buffer files/,
  ],
];

it.each(ATTEMPTS)("a client that %s is disconnected, and others are not", async (_title, attempt, reason) => {
  const other = await connectLibqb(serviceAddress("test", directory));
  const { socket, paths } = await intruder();
  expect(existsSync(`${paths.event}-header`)).toBe(true);
  socket.write(attempt(paths));
  // If notifications are left unread, the socket closes with ECONNRESET.
  await waitFor(() => socket.closed);
  expect(lines).toEqual([expect.stringMatching(reason)]);
  await waitFor(() => !existsSync(dirname(paths.request)));
  const answer = await other.request(shortRequest(1));
  expect(isReply(answer, 1)).toBe(true);
  await other.close();
});

it("queues responses until the client has made room for them", async () => {
  const client = await connectLibqb(serviceAddress("test", directory));
  const pending = Array.from({ length: 40 }, (_, n) => client.request(request(ASK, 60_000, n)));
  const answers = await Promise.all(pending);
  expect(answers.every((answer, n) => isReply(answer, n))).toBe(true);
  await client.close();
});

it("removes a client's shared memory when it disconnects", async () => {
  const before = ringFolders();
  const address = serviceAddress("test", directory);
  const clients = await Promise.all([1, 2, 3].map(() => connectLibqb(address)));
  expect(ringFolders()).toBe(before + 3);
  await clients[0]!.close();
  await server.close();
  expect(ringFolders()).toBe(before);
});

it("refuses a client with the system error when there is no space for its ring buffers", async () => {
  await server.close();
  server = await listen({
    ...memoryOfFiles,
    shareWords() {
      throw Object.assign(new Error("no room"), { errno: -Errno.ENOSPC });
    },
  });
  const before = ringFolders();
  await expect(connectLibqb(serviceAddress("test", directory))).rejects.toMatchObject({
    code: "CS_ERR_NO_SPACE",
  });
  expect(ringFolders()).toBe(before);
  expect(lines).toEqual([
    expect.stringMatching(/cannot create the client's shared memory: no room: -28 \(ENOSPC\)/),
  ]);
});

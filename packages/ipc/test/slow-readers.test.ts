import { expect, it } from "vitest";
import { memoryTransport } from "../src/index.ts";
import { Echo } from "./echo.ts";
import { ManualLoop } from "./manual-loop.ts";
import { EVENT_ID, fillReply, range } from "./messages.ts";

const EVENT_BYTES = 10_000;
const EVENTS_PER_ROUND = 20;
const READ_A_ROUND = 10;
const LIMIT_BYTES = 1_000_000;

/** Clients of one service that read only half of the events sent to them in each round. */
async function slowReaders(count: number) {
  const loop = new ManualLoop();
  const echo = new Echo();
  const lines: string[] = [];
  const transport = memoryTransport(echo, {
    loop,
    log: (_level, text) => lines.push(text),
    limits: { queuedBytes: LIMIT_BYTES },
  });
  const join = async (index: number) => {
    const connecting = transport.connect();
    loop.run();
    const client = await connecting;
    const reader = { client, served: echo.opened[index]!, sent: 0, read: 0, slow: true };
    client.onEvent = () => {
      reader.read++;
      if (reader.slow && reader.read % READ_A_ROUND === 0) client.pause();
    };
    return reader;
  };
  const readers: Awaited<ReturnType<typeof join>>[] = [];
  for (const index of range(0, count)) readers.push(await join(index));
  const readOn = () => {
    for (const { client } of readers) client.resume();
    loop.run();
  };
  const round = () => {
    const connected = readers.filter(({ served }) => served.open);
    for (const reader of connected) {
      for (let i = 0; i < EVENTS_PER_ROUND; i++) {
        fillReply(reader.served.event(EVENT_BYTES), EVENT_ID, reader.sent);
        reader.sent++;
      }
    }
    loop.advance(100);
    readOn();
  };
  return { readers, lines, readOn, round };
}

it("slow readers cannot queue more than the limit together", async () => {
  const { readers, lines, readOn, round } = await slowReaders(8);
  for (let rounds = 0; rounds < 5; rounds++) {
    round();
    const events = readers.map(({ served, sent, read }) => (served.open ? sent - read : 0));
    const queuedEvents = events.reduce((sum, one) => sum + one, 0);
    expect(EVENT_BYTES * queuedEvents).toBeLessThanOrEqual(LIMIT_BYTES);
  }
  for (const reader of readers) reader.slow = false;
  readOn();
  const remaining = readers.filter(({ served }) => served.open);
  const disconnected = readers.filter(({ served }) => !served.open);
  // Nothing is dropped silently: remaining clients get every event, and each disconnect is reported and logged.
  expect(remaining.length).toBeGreaterThan(0);
  for (const { sent, read } of remaining) expect(read).toBe(sent);
  for (const { client } of disconnected)
    expect(await client.closed).toMatchObject({ code: "CS_ERR_LIBRARY" });
  const disconnectLine = expect.stringMatching(
    /disconnected: the client is not reading its events fast enough: \d+ bytes/,
  );
  expect(lines).toEqual(disconnected.map(() => disconnectLine));
});

import { setImmediate } from "node:timers/promises";
import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { ManualLoop } from "../../test/manual-loop.ts";
import { RingIdPause, type RingIdStore } from "./ring-id-pause.ts";

const BYTES = new Uint8Array(1);
const PACKET = new ByteSpan(BYTES);

/** Begins to store a sequence. A packet from "commit" stores the next one. */
function storing({ hasPeers = true, store }: { hasPeers?: boolean; store?: RingIdStore["store"] } = {}) {
  const loop = new ManualLoop();
  const calls: string[] = [];
  const packets: ByteSpan[] = [];
  const writes: ((error?: Error) => void)[] = [];
  const write = () =>
    new Promise<void>((resolve, reject) => writes.push((error) => (error ? reject(error) : resolve())));
  const pause: RingIdPause = new RingIdPause({
    loop,
    ringIds: { load: () => 0, store: store ?? write },
    silenceLimitMs: () => 1000,
    hasPeers: () => hasPeers,
    stalled: () => calls.push("stalled"),
    failed: ({ message }) => calls.push(message),
    send: (nodeId) => calls.push(`send ${nodeId}`),
    wake: () => calls.push("wake"),
    receive: (packet, from) => {
      packets.push(packet);
      if (from === "commit") pause.store(8);
      else calls.push(from);
    },
  });
  pause.store(4);
  const endWrite = async (error?: Error) => {
    writes.shift()!(error);
    await setImmediate();
    loop.turn();
  };
  return { pause, loop, calls, packets, writes, endWrite };
}

it("a synchronous store causes no pause, and no wait at the end", async () => {
  const { pause } = storing({ store() {} });
  expect(pause.isPaused).toBe(false);
  await pause.writeEnded();
});

it("a store that throws is reported", () => {
  const store = () => {
    throw new Error("disk full");
  };
  expect(storing({ store }).calls).toEqual(["disk full"]);
});

it("a write that fails is reported, and its commit token is never sent", async () => {
  const { pause, calls, endWrite } = storing();
  pause.holdOutgoing(2, BYTES);
  await endWrite(new Error("disk full"));
  expect(calls).toEqual(["disk full"]);
});

describe("after the write", () => {
  it("tokens are sent, timers run, and packets are received until the next pause", async () => {
    const { pause, calls, endWrite } = storing();
    for (const from of ["first", "commit", "last"]) pause.holdIncoming(PACKET, from);
    pause.holdOutgoing(2, BYTES);
    await endWrite();
    expect(calls.splice(0)).toEqual(["send 2", "wake", "first"]);
    await endWrite();
    expect(calls).toEqual(["wake", "last"]);
  });

  it("a packet has its bytes, although the socket has used its buffer again", async () => {
    const { pause, packets, endWrite } = storing();
    const buffer = Uint8Array.of(7);
    pause.holdIncoming(new ByteSpan(buffer), "peer");
    buffer.fill(0);
    await endWrite();
    expect([...packets[0]!.copy()]).toEqual([7]);
  });

  it("discarded packets are not received", async () => {
    const { pause, calls, endWrite } = storing();
    pause.holdIncoming(PACKET, "stale");
    pause.discardIncoming();
    await endWrite();
    expect(calls).toEqual(["wake"]);
  });

  it("at most 256 packets have waited in each direction", async () => {
    const { pause, calls, endWrite } = storing();
    for (let i = 0; i < 300; i++) {
      pause.holdIncoming(PACKET, "peer");
      pause.holdOutgoing(2, BYTES);
    }
    await endWrite();
    expect(calls.filter((call) => call !== "wake")).toHaveLength(512);
  });
});

it.each([true, false])("a slow write is repeated only if the node has peers: %s", async (hasPeers) => {
  const { loop, calls, endWrite } = storing({ hasPeers });
  loop.expireTimers();
  await endWrite();
  if (hasPeers) await endWrite();
  expect(calls).toEqual(["stalled", "wake"]);
});

describe("closing", () => {
  it.each([undefined, new Error("disk full")])(
    "ends all calls and writes, after the outcome %s",
    async (error) => {
      const { pause, loop, calls, writes, endWrite } = storing();
      pause.close();
      loop.expireTimers();
      await endWrite(error);
      expect({ calls, writes }).toEqual({ calls: [], writes: [] });
    },
  );

  it.each(["ends", "stalls"])("waits until the write %s, and leaves no timer", async (outcome) => {
    const { pause, loop, calls, endWrite } = storing();
    const ended = pause.writeEnded().then(() => calls.push("ended"));
    await setImmediate();
    expect(calls).toEqual([]);
    if (outcome === "ends") await endWrite();
    else loop.expireTimers();
    await ended;
    expect(loop.timers.size).toBe(0);
  });
});

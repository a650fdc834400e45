import { mostStepsInOneTurn } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { EventDispatcher } from "./event-dispatcher.ts";
import { type RingMessage, sizeOf } from "./event-queue.ts";

const MESSAGE: RingMessage = { type: "message", nodeId: 1, data: new Uint8Array(100) };

/** Reads about 5 messages in a time slice, while others arrive in each turn of the event loop. The sizes count messages. */
async function readSlowly(sizes: { limit: number; backlog: number; perTurn: number; maxTurnMs?: number }) {
  const dispatcher = new EventDispatcher(
    sizes.limit * sizeOf(MESSAGE),
    () => sizes.maxTurnMs ?? Number.POSITIVE_INFINITY,
  );
  let hasOverflowed = false;
  const receive = (count: number) => {
    for (let i = 0; i < count; i++) if (!dispatcher.push(MESSAGE)) hasOverflowed = true;
    nextTurn = setImmediate(receive, sizes.perTurn);
  };
  let nextTurn: NodeJS.Immediate | undefined;
  receive(sizes.backlog);
  const events = dispatcher.events(undefined);
  const mostInOneTurn = await mostStepsInOneTurn(() => events.next());
  clearImmediate(nextTurn);
  return { hasOverflowed, mostInOneTurn };
}

it("a busy reader keeps up with what each turn brings, once the queue is half full", async () => {
  expect(await readSlowly({ limit: 60, backlog: 20, perTurn: 20 })).toMatchObject({ hasOverflowed: false });
});

it.each([
  { what: "a burst that leaves half of the queue free", limit: 10_000, backlog: 30, perTurn: 30 },
  { what: "an old backlog that nearly fills the queue", limit: 200, backlog: 190, perTurn: 1 },
  { what: "a burst that would cost it the token", limit: 1000, backlog: 500, perTurn: 30, maxTurnMs: 6 },
])("a busy reader lets the event loop turn during $what", async (sizes) => {
  expect((await readSlowly(sizes)).mostInOneTurn).toBeLessThan(15);
});

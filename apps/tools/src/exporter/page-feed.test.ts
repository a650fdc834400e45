import type { ServerResponse } from "node:http";
import { expect, it, onTestFinished, vi } from "vitest";
import { status } from "../../test/node-status.ts";
import type { DaemonConnection } from "./daemon-connection.ts";
import { PageFeed } from "./page-feed.ts";
import type { PageMessage } from "./page-state.ts";
import { RingWatch } from "./ring-watch.ts";

it("reads the daemon again before it sends a whole view to the first browser", async () => {
  vi.useFakeTimers();
  let quorate = true;
  const connection: unknown = { error: null, ask: async () => null };
  const feed = new PageFeed(connection as DaemonConnection, new RingWatch(Date.now), async () =>
    status({ quorate }),
  );
  onTestFinished(() => {
    feed.close();
    vi.useRealTimers();
  });
  void feed.run();
  await vi.advanceTimersByTimeAsync(10_000);
  quorate = false;

  const messages: PageMessage[] = [];
  const response: unknown = {
    write: (event: string) => messages.push(JSON.parse(event.slice("data: ".length))),
    writeHead: vi.fn(),
    flushHeaders: vi.fn(),
    on: vi.fn(),
    destroy: vi.fn(),
  };
  feed.open(response as ServerResponse);
  await vi.advanceTimersByTimeAsync(0);
  expect(messages).toMatchObject([{ cluster: { quorate: false }, readMs: Date.now(), history: [] }]);
});

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { expect, it } from "vitest";
import { portWaitMs, waitForPort } from "./wait-for-port.ts";

it("waits until the port is free, but no longer than the limit", async () => {
  const holder = createSocket("udp4").bind({ address: "127.0.0.1" });
  await once(holder, "listening");
  const wait = (waitMs: number) => waitForPort("127.0.0.1", holder.address().port, waitMs, () => undefined);
  const long = wait(60_000).then(() => "long");
  const short = wait(60).catch(({ code }) => code);
  expect(await Promise.race([long, short])).toBe("EADDRINUSE");
  holder.close();
  await long;
});

it("leaves an address that has disappeared to the transport", async () => {
  await expect(waitForPort("198.51.100.77", 5405, 0, () => undefined)).resolves.toBeUndefined();
});

it("does not wait outside a worker, unless it is asked to", () => {
  expect(portWaitMs(undefined)).toBe(0);
  expect(portWaitMs(500)).toBe(500);
});

it("refuses a limit that is not a number", () => {
  expect(() => portWaitMs(Number.NaN)).toThrow(/^waitForPortMs: /);
});

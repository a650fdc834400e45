import { AsyncLocalStorage } from "node:async_hooks";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished } from "vitest";
import { ADDRESS_BYTES, writeAddress } from "../src/datagrams/socket-addresses.ts";
import { loadNative } from "../src/index.ts";

const native = await loadNative();
const ANY_PORT = 0;

/** Watches a new UDP socket, from which nothing reads. */
async function watched(ready: () => void) {
  const { koffi } = await import("../src/loaded-koffi.ts");
  const { datagramCalls } = await import("../src/datagrams/datagram-calls.ts");
  const calls = datagramCalls(koffi.load(null));
  const address = new Uint8Array(ADDRESS_BYTES);
  const addressBytes = writeAddress(new DataView(address.buffer), "127.0.0.1", ANY_PORT, calls);
  const descriptor = calls.open(address, addressBytes, 65_536, false);
  const watch = calls.watch(descriptor, ready);
  onTestFinished(() => {
    watch.close();
    calls.close(descriptor);
  });
  return watch;
}

describe.runIf(native?.openDatagramSocket)("the watch of a socket", () => {
  it("reports that the socket can be written only while that is wanted", async () => {
    let count = 0;
    const watch = await watched(() => ++count === 2 && watch.writable(false));
    watch.writable(true);
    await waitFor(() => count >= 2);
    let laterCount = 0;
    (await watched(() => laterCount++)).writable(true);
    await waitFor(() => laterCount >= 2);
    expect(count).toBe(2);
  });

  it("calls back in the asynchronous context in which the socket was opened", async () => {
    const storage = new AsyncLocalStorage<string>();
    const context = Promise.withResolvers<string | undefined>();
    const watch = await storage.run("opener", () => watched(() => context.resolve(storage.getStore())));
    watch.writable(true);
    expect(await context.promise).toBe("opener");
  });
});

/** A function that hangs or exhausts the heap is undone, because the node restarts the service's process from its files. */
import { waitFor } from "@corosync/lab-process";
import { OutcomeUnknownError } from "@corosync/service";
import { describe, expect, it } from "vitest";
import { openTestCluster } from "../src/testing.ts";
import { service } from "./faulty-service.mjs";
import { memoryRing } from "./memory-ring.ts";

const MODULE = new URL("./faulty-service.mjs", import.meta.url);

// Both functions increment the counter before they fail.
describe.each([
  {
    fault: "hangs",
    name: "countBy",
    settings: { command_timeout: "500" },
    cause: "The function countBy did not return within 500 ms (command_timeout)",
  },
  {
    fault: "exhausts the heap",
    name: "exhaustHeap",
    settings: { max_heap_mb: "32", command_timeout: "999999" },
    cause: "max_heap_mb",
  },
] as const)("a function that $fault", ({ name, settings, cause }) => {
  const services = [{ service: MODULE, settings }];

  it("in a command is undone on all nodes, which keep the earlier commands", async () => {
    await using cluster = await openTestCluster(3, { services });
    const clients = cluster.nodes.map((node) => node.service(service));
    await clients[0]!.next();
    const failing = name === "countBy" ? clients[0]!.countBy(0) : clients[0]!.exhaustHeap();
    await expect(failing).rejects.toThrow(OutcomeUnknownError);
    await expect(failing).rejects.toThrow(cause);
    // The other nodes fail at about the same time, and their open calls would have an unknown outcome too.
    for (const node of cluster.nodes)
      await waitFor(async () =>
        expect(await node.health()).toMatchObject({
          ready: true,
          services: [{ state: "serving", problem: expect.stringContaining("restarting") }],
        }),
      );
    for (const [index, client] of clients.entries()) expect(await client.next()).toBe(index + 2);
  });

  it("in a timer is undone and dropped, and does not return after a restart of the node", async () => {
    const { open, errors } = memoryRing(1);
    const node = await open(1, { services });
    await node.service(service).next();
    await node.service(service).callSoon(name);
    await waitFor(() => expect(errors.at(-1)).toContain("The timer or callback is not repeated."));
    expect(errors.at(-1)).toContain(cause);
    expect(await node.service(service).next()).toBe(2);
    await node.close();

    errors.length = 0;
    const client = (await open(1, { services })).service(service);
    // Timers run in the order of their times, so the faulty timer would come before this one.
    await client.callSoon("next");
    await waitFor(async () => expect(await client.last()).toBe(3));
    expect(errors).toEqual([]);
  });
});

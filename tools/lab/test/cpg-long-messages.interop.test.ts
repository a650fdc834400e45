import { describe, expect, it } from "vitest";
import { type DaemonKind, type StressClient, startStress } from "../src/index.ts";
import { expectExchange } from "./delivery-check.ts";
import { Callbacks, join, totem } from "./group-callbacks.ts";
import { type InteropCluster, mixTitle, withCluster } from "./interop-cluster.ts";

const MIX: readonly DaemonKind[] = ["ts", "c", "ts"];
/** Two fragments of maximum length, and a short one. */
const TWO_MIB = 2_097_152;
const INTERRUPT = 16;

/** A client all of whose messages are long. */
function client(cluster: InteropCluster, host: number): Promise<StressClient> {
  const lengths = { minLengthBytes: TWO_MIB, maxLengthBytes: TWO_MIB };
  return startStress(cluster.lab.host(host), cluster.clientKind(host), {
    group: "g",
    seed: host,
    ...lengths,
  });
}

describe(mixTitle(MIX), () => {
  it("messages of 2 MiB, sent by all at once, arrive whole and once (8.6)", () =>
    withCluster(MIX, {}, async (cluster) => {
      await cluster.startAll();
      const clients: StressClient[] = [];
      for (const host of cluster.numbers) clients.push(await client(cluster, host));
      await Promise.all(clients.map((one) => one.waitForGroup(clients)));
      const count = 2;
      await expectExchange(clients, count);
    }));

  it("a join between two fragments ends a message, a later one arrives (8.6)", () =>
    withCluster(MIX, {}, async (cluster) => {
      await cluster.startAll();
      const ring = totem(cluster, ...cluster.numbers);
      const callbacks = new Callbacks();
      const members = [await client(cluster, 1), await client(cluster, 2)];
      for (const one of members) await callbacks.until(one, join(members, members.slice(1), "join"));
      await callbacks.expect(members.slice(1), ring);
      for (const host of [1, 2]) {
        const sender = await client(cluster, host);
        members.push(sender);
        const joined = join(members, [sender], "join");
        for (const one of members) await callbacks.until(one, joined);
        await callbacks.expect([sender], ring);

        const sendRest = await sender.sendFirstFragment();
        const late = await client(cluster, 3);
        const lateJoined = join([...members, late], [late], "join");
        // The sender is not dispatching events now, but another client on its host shows that the daemon saw the join.
        const others = members.filter((one) => one !== sender);
        await callbacks.expect(others, lateJoined);
        expect(await sendRest()).toBe(`answered ${INTERRUPT}`);

        // The message is sent again from the start: nobody gets it twice, and the new member gets it too.
        await sender.waitForSent(1);
        sender.send(1);
        const messages = [sender.messageLine(0), sender.messageLine(1)];
        await callbacks.expect(others, ...messages);
        await callbacks.expect([sender], lateJoined, ...messages);
        await callbacks.expect([late], lateJoined, ring, ...messages);
        members.push(late);
      }
    }));
});

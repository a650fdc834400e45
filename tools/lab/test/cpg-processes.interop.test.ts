import { describe, expect, it } from "vitest";
import type { StressClient } from "../src/index.ts";
import { joinedStress, launchStress, startStress } from "../src/index.ts";
import { Callbacks, departure, join, totem } from "./group-callbacks.ts";
import { type InteropCluster, MIXES, mixTitle, withCluster } from "./interop-cluster.ts";

const LIMIT_MS = 180_000;
/** The timeout is long enough that a busy machine does not cause a new ring. */
const LONG_TOKEN_TIMEOUT = { tokenTimeoutMs: 2000 };
/** A daemon that is killed is back long before the ring misses it, since its closed port is ignored. */
const SLOW = { tokenTimeoutMs: 20_000 };

/** Starts a client on a host, of the kind that `clientKind` selects. */
function client(cluster: InteropCluster, host: number, group = "g"): Promise<StressClient> {
  return startStress(cluster.lab.host(host), cluster.clientKind(host), { group, seed: host });
}

describe.each(MIXES.map((mix) => [mixTitle(mix), mix] as const))("%s", (_title, mix) => {
  it("processes join, send, leave and die, then a daemon does (8.1)", { timeout: LIMIT_MS }, () =>
    withCluster(mix, LONG_TOKEN_TIMEOUT, async (cluster) => {
      const callbacks = new Callbacks();
      for (const host of [1, 2]) cluster.start(host);
      await cluster.waitForRing([1, 2]);
      const a = await client(cluster, 1);
      await callbacks.expect([a], join([a], [a], "join"), totem(cluster, 1, 2));
      const b = await client(cluster, 2);
      await callbacks.expect([a], join([a, b], [b], "join"));
      await callbacks.expect([b], join([a, b], [b], "join"), totem(cluster, 1, 2));

      // A node without a process changes the ring, not the group.
      cluster.start(3);
      await cluster.waitForRing([1, 2, 3]);
      await callbacks.expect([a, b], totem(cluster, 1, 2, 3));
      const c = await client(cluster, 3);
      const stay = [a, b, c];
      await callbacks.expect([a, b], join(stay, [c], "join"));
      await callbacks.expect([c], join(stay, [c], "join"), totem(cluster, 1, 2, 3));
      c.send(1);
      await callbacks.expect(stay, c.messageLine(0));

      const g = await joinSendingAtOnce(cluster);
      await callbacks.expect(stay, join([...stay, g], [g], "join"), g.messageLine(0));
      await callbacks.expect([g], join([...stay, g], [g], "join"), totem(cluster, 1, 2, 3), g.messageLine(0));
      g.send(1);
      g.leave();
      await callbacks.expect([...stay, g], g.messageLine(1), departure(stay, [g], "leave"));
      await g.quit();

      // Members hear nothing about another group, so their next callback is about E.
      const d = await client(cluster, 3, "h");
      await callbacks.expect([d], join([d], [d], "join"), totem(cluster, 1, 2, 3));
      d.leave();
      await callbacks.expect([d], departure([], [d], "leave"));
      await d.quit();

      for (const end of ["quit", "kill"] as const) {
        const e = await client(cluster, 2);
        await callbacks.expect(stay, join([...stay, e], [e], "join"));
        await callbacks.expect([e], join([...stay, e], [e], "join"), totem(cluster, 1, 2, 3));
        await e[end]();
        await callbacks.expect(stay, departure(stay, [e], "procDown"));
        await callbacks.expect([e]);
      }

      await cluster.node(3).kill("SIGKILL");
      await cluster.waitForRing([1, 2]);
      await callbacks.expect([a, b], departure([a, b], [c], "nodeDown"), totem(cluster, 1, 2));
      await c.process.exited;
      expect(c.process.log.lines.at(-1)).toBe(c.kind === "c" ? "failed dispatch 2" : "failed CS_ERR_LIBRARY");
    }),
  );

  for (const host of [1, 3])
    it(
      `host ${host}'s daemon ends with three clients, later dies and is back at once (8.1)`,
      { timeout: LIMIT_MS },
      () => withCluster(mix, SLOW, (cluster) => endAndRestart(cluster, host)),
    );
});

/** Starts G on host 1, and makes it send before it has joined. */
async function joinSendingAtOnce({ lab, mix }: InteropCluster): Promise<StressClient> {
  const options = { group: "g", seed: 4 };
  const process = await launchStress(lab.host(1), mix[0]!, options);
  process.write("send 1");
  return await joinedStress(process, mix[0]!, options);
}

/**
 * A daemon sends its leave message to one member after the other. If it is preempted in between, a member learns of the
 * leave from another member's join, and logs that. The late message then makes C form the same ring once more.
 */
function withoutRepeatedRing(
  cluster: InteropCluster,
  members: number[],
  ring: string,
  lines: string[],
): string[] {
  const isLate = members.some(
    (number) =>
      cluster.node(number).kind === "c" &&
      cluster.node(number).log.lines.some((line) => line.includes("Failed to receive the leave message")),
  );
  const sameMembers = new RegExp(`^configuration \\S+ ${members.join(" ")}$`);
  return lines.filter((line) => !isLate || line === ring || !sameMembers.test(line));
}

async function endAndRestart(cluster: InteropCluster, host: number): Promise<void> {
  const callbacks = new Callbacks();
  const others = cluster.numbers.filter((number) => number !== host);
  await cluster.startAll();
  const bystanders: StressClient[] = [];
  for (const other of others) bystanders.push(await client(cluster, other));
  const doomed: StressClient[] = [];
  for (let i = 0; i < 3; i++) doomed.push(await client(cluster, host));
  const all = [...bystanders, ...doomed];
  await Promise.all(bystanders.map((one) => callbacks.until(one, join(all, doomed.slice(-1), "join"))));

  await cluster.node(host).stop();
  await cluster.waitForRing(others);
  const ring = totem(cluster, ...others);
  /** The callbacks if the daemon has sent this many leaves: the newest connection first, one event each. */
  const afterLeaves = (count: number) => {
    const unsent = doomed.slice(0, doomed.length - count);
    const leaves = doomed.map((one, i) =>
      departure([...bystanders, ...doomed.slice(0, i)], [one], "procDown"),
    );
    const rest = unsent.length > 0 ? [departure(bystanders, unsent, "nodeDown")] : [];
    return [...leaves.slice(unsent.length).reverse(), ...rest, ring];
  };
  // Ours waits until its leaves are delivered. C sends them only if it gets the token before it exits.
  const counts = cluster.mix[host - 1] === "c" ? [3, 2, 1, 0] : [3];
  cluster.start(host);
  await cluster.waitForRing(cluster.numbers);
  const rejoined = totem(cluster, ...cluster.numbers);
  const received = await Promise.all(bystanders.map((one) => callbacks.until(one, rejoined)));
  const [seen, seenByOther] = received.map((lines) => withoutRepeatedRing(cluster, others, ring, lines));
  expect(counts.map((count) => [...afterLeaves(count), rejoined])).toContainEqual(seen);
  expect(seenByOther).toEqual(seen);

  const lost = await client(cluster, host);
  await callbacks.expect(bystanders, join([...bystanders, lost], [lost], "join"));
  await cluster.node(host).kill("SIGKILL");
  cluster.start(host);
  await cluster.node(host).waitForMembers(cluster.numbers);
  // One synchronization, of the members that were there before.
  await callbacks.expect(
    bystanders,
    departure(bystanders, [lost], "nodeDown"),
    totem(cluster, host, ...others),
  );
}

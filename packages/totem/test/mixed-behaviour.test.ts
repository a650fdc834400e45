import { describe, expect, it } from "vitest";
import { totemConfig } from "../src/internal.ts";
import { VirtualNetwork } from "../src/testing/virtual-network.ts";
import { PacketType, TYPE_AT } from "../src/wire/header.ts";

const IDS = [1, 2, 3, 4];

/** The nodes that behave as C: in a mixed ring one of them is the representative, or none. */
const MIXES = [
  { name: "all nodes behave as C", likeC: IDS },
  { name: "the representative behaves as C", likeC: [1, 3] },
  { name: "the representative is ours", likeC: [2, 4] },
];

function cluster(seed: number, likeC: readonly number[]): VirtualNetwork {
  const network = new VirtualNetwork(seed);
  network.cNodes = likeC;
  for (const id of IDS) network.add(id, IDS, { tokenTimeoutMs: 300, tokenWarningPercent: 0 }).start();
  network.runUntil(() => network.isRing(IDS), 5000, `seed ${seed}: one ring`);
  // In C a message from before the end of the synchronization would wait for the next change (spec totem Q10).
  network.run(1);
  return network;
}

/** Every node sends a short message, so that the change that follows cuts none in two (spec totem Q14). */
function talk(network: VirtualNetwork, round: number): void {
  for (const node of network.nodes.values()) if (node.alive) node.send(`${node.nodeId}:${round}`);
}

function messagesOf(network: VirtualNetwork, id: number): string[] {
  return network.nodes.get(id)!.messages;
}

/** Checks that the messages common to both lists are in the same order. */
function expectOneOrder(a: readonly string[], b: readonly string[]): void {
  const ofA = new Set(a);
  const ofB = new Set(b);
  expect(a.filter((text) => ofB.has(text))).toEqual(b.filter((text) => ofA.has(text)));
}

describe("C's behaviour, alone and mixed with ours", () => {
  for (const { name, likeC } of MIXES) {
    it(`survives loss, a partition, a merge and a crash with one order: ${name}`, { tags: "slow" }, () => {
      for (let seed = 1; seed <= 5; seed++) {
        const network = cluster(seed, likeC);
        network.loss = 0.05;
        for (let round = 0; round < 50; round++) {
          talk(network, round);
          network.run(5);
        }
        network.loss = 0;
        network.runUntil(() => IDS.every((id) => messagesOf(network, id).length === 200), 20_000, "delivery");
        for (const id of IDS) expect(messagesOf(network, id)).toEqual(messagesOf(network, 1));

        network.split([1, 2], [3, 4]);
        talk(network, 100);
        network.runUntil(() => network.isRing([1, 2]) && network.isRing([3, 4]), 20_000, "two rings");
        network.run(500);
        expect(messagesOf(network, 2)).toEqual(messagesOf(network, 1));
        expect(messagesOf(network, 4)).toEqual(messagesOf(network, 3));

        network.heal();
        network.runUntil(() => network.isRing(IDS), 20_000, "one ring again");
        network.run(500);
        network.nodes.get(4)!.crash();
        talk(network, 200);
        network.runUntil(() => network.isRing([1, 2, 3]), 20_000, "a ring of three");
        network.run(500);
        talk(network, 300);
        network.runUntil(
          () => [1, 2, 3].every((id) => messagesOf(network, id).includes("3:300")),
          20_000,
          "delivery in the ring of three",
        );
        network.run(500);
        const last = (id: number) => messagesOf(network, id).filter((text) => text.endsWith(":300"));
        expect(last(1)).toHaveLength(3);
        for (const id of [2, 3]) {
          expect(last(id)).toEqual(last(1));
          expectOneOrder(messagesOf(network, id), messagesOf(network, 1));
        }
      }
    });
  }
});

describe("a node that starts while two others agree on a ring", () => {
  /** The time until all three have one ring, if node 2 starts when node 1 has made a commit token for node 3. */
  function formationMs(likeC: readonly number[]): number {
    const ids = [1, 2, 3];
    const network = new VirtualNetwork();
    network.cNodes = likeC;
    network.add(3, ids).start();
    network.run(10);
    const first = network.add(1, ids);
    first.start();
    network.runUntil(() => first.totem.state === "operational");
    network.runUntil(() => first.totem.state === "gather");
    // The first copy is lost, so node 3 hears of node 2 first, and ignores the others.
    let copies = 0;
    network.filter = ({ from, bytes }) => {
      if (from !== 1 || bytes[TYPE_AT] !== PacketType.commitToken) return true;
      copies++;
      return copies > 1;
    };
    network.runUntil(() => first.totem.state === "commit");
    const startedMs = network.nowMs;
    network.add(2, ids).start();
    network.runUntil(() => network.isRing(ids));
    return network.nowMs - startedMs;
  }
  const { tokenTimeoutMs, tokenRetransmitMs, joinMs } = totemConfig(3);

  it.each([{ likeC: [] }, { likeC: [3] }])(
    "delays it by token_retransmit if nodes $likeC behave as C",
    ({ likeC }) => {
      expect(formationMs(likeC)).toBeLessThan(tokenRetransmitMs + 3 * joinMs);
    },
  );

  it("delays it by the token timeout if the representative behaves as C", () => {
    expect(formationMs([1])).toBeGreaterThanOrEqual(tokenTimeoutMs);
  });
});

import { Authkey, createEnvelope } from "@corosync/crypto";
import { fillSystemRandom } from "@corosync/crypto/internal";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished, vi } from "vitest";
import { createRing, knet, udpu } from "../src/index.ts";
import { freePort, LONG_TIMEOUTS, loopbackNetwork } from "./socket-ring.ts";

const key = new Authkey(new Uint8Array(256).fill(1));
/** The packets that node 3 is taken to have sent between the snapshot and its restore. */
const FORGOTTEN_PACKETS = 100_000;

it.each(["udpu", "knet"] as const)(
  "a node that was restored from a snapshot leaves and joins, over %s (spec totem 13.2)",
  async (name) => {
    const network = loopbackNetwork();
    const port = await freePort(`${network}.1`);
    const members = [1, 2, 3].map((nodeId) => ({ nodeId, addresses: [`${network}.${nodeId}`] }));
    async function open(nodeId: number) {
      const suite = { cipher: "aes256", hash: "sha256", key, fillRandom: fillSystemRandom } as const;
      const envelope = createEnvelope(name === "knet" ? { ...suite, format: "knet" } : suite)!;
      const transport =
        name === "knet"
          ? knet({ links: [{ port, pingIntervalMs: 50 }], envelope })
          : udpu({ port, envelope });
      const ring = await createRing({ nodeId, members, transport, settings: LONG_TIMEOUTS });
      onTestFinished(() => ring.close());
      const left: number[] = [];
      ring.on("membership", (change) => left.push(...change.left));
      return { ring, envelope, left };
    }
    const nodes = [await open(1), await open(2), await open(3)] as const;
    const isWhole = () => nodes.every(({ ring }) => ring.members.length === 3);
    await waitFor(isWhole);
    for (const { left } of nodes) left.length = 0;

    // After a restore, the others have seen a higher packet counter than the process has reached.
    const { envelope, ring } = nodes[2];
    const seal = envelope.seal.bind(envelope);
    vi.spyOn(envelope, "seal").mockImplementationOnce((plain, offset, length, out, outOffset, label) =>
      seal(plain, offset, length, out, outOffset, { ...label!, counter: label!.counter + FORGOTTEN_PACKETS }),
    );
    await ring.multicast(Buffer.from("m"));

    await waitFor(() => nodes.every(({ left }) => left.length > 0) && isWhole());
    expect(nodes.map(({ left }) => left)).toEqual([[3], [3], [1, 2]]);
  },
);

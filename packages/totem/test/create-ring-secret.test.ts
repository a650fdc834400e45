import { CRYPTO_LIBRARIES } from "@corosync/crypto/internal";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createRing, knet, type OpenTransport, udpu } from "../src/index.ts";
import { envelope, freePort, LONG_TIMEOUTS, openTransport } from "./socket-ring.ts";

const SECRET = "s".repeat(32);
const OTHER = "o".repeat(32);
const settings = LONG_TIMEOUTS;
const members = [1, 2, 3, 4].map((nodeId) => ({ nodeId, addresses: [`127.0.0.${nodeId}`] }));

const TRANSPORTS: Record<string, (port: number) => OpenTransport> = {
  udpu: (port) => udpu({ port }),
  udp: (port) => openTransport("udp", { port }),
  knet: (port) => knet({ links: [{ port, pingIntervalMs: 50 }] }),
};

describe("createRing with a secret", () => {
  it.each(Object.entries(TRANSPORTS))(
    "admits only the members that have it, over %s",
    async (_name, transportOn) => {
      const transport = transportOn(await freePort("127.0.0.1"));
      const open = async (nodeId: number, options: { secret?: string | string[] }) => {
        const ring = await createRing({ nodeId, members, transport, settings, ...options });
        onTestFinished(() => ring.close());
        return ring;
      };
      const strangers = [await open(3, { secret: OTHER }), await open(4, {})];
      const first = await open(1, { secret: SECRET });
      const second = await open(2, { secret: ["n".repeat(32), `${SECRET}\n`] });
      const received: string[] = [];
      second.on("message", ({ data }) => received.push(`${Buffer.from(data)}`));
      await waitFor(() => first.members.includes(2) && second.members.includes(1));
      await first.multicast(Buffer.from("hello"));
      await waitFor(() => received.includes("hello"));
      expect([first, ...strangers].map((ring) => ring.members)).toEqual([[1, 2], [3], [4]]);
    },
  );

  it("forms a ring of members that use different libraries", async () => {
    const noble = vi.spyOn(CRYPTO_LIBRARIES, "noble");
    onTestFinished(() => noble.mockRestore());
    const options = {
      members,
      settings,
      secret: SECRET,
      transport: udpu({ port: await freePort("127.0.0.1") }),
    };
    await using first = await createRing({ ...options, nodeId: 1 });
    await using second = await createRing({ ...options, nodeId: 2, cryptoLibrary: "noble" });
    await waitFor(() => first.members.includes(2) && second.members.includes(1));
    expect(noble).toHaveBeenCalledOnce();
  });

  it("refuses one that is missing or short", async () => {
    const port = await freePort("127.0.0.1");
    const open = (secret: string | undefined, transport = udpu({ port })) =>
      createRing({ nodeId: 1, members, transport, secret });
    await expect(open(undefined)).rejects.toThrow(/^secret: is missing.* leave the option out/);
    await expect(open("short")).rejects.toThrow("secret: has 5 characters");
  });

  it("refuses one that the transport would not use", async () => {
    const port = await freePort("127.0.0.1");
    const open = (secret: string | undefined, transport = udpu({ port })) =>
      createRing({ nodeId: 1, members, transport, secret });
    const unused = "secret: the transport does not use it";
    await expect(open(SECRET, udpu({ port, envelope: envelope(1) }))).rejects.toThrow(unused);
    const unaware: OpenTransport = ({ envelope: _, ...input }) => udpu({ port })(input);
    await expect(open(SECRET, unaware)).rejects.toThrow(unused);
  });
});

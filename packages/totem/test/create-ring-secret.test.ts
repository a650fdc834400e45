import { CRYPTO_LIBRARIES } from "@corosync/crypto/internal";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import {
  createMemoryNetwork,
  createRing,
  knet,
  type Member,
  type OpenTransport,
  udpu,
} from "../src/index.ts";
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
      // The members warn of the strangers if the test lasts long enough.
      const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
      onTestFinished(() => warn.mockRestore());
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

  it("warns of a secret in quotes", async () => {
    using warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    const transport = udpu({ port: await freePort("127.0.0.1") });
    const ring = await createRing({ nodeId: 1, members, transport, settings, secret: `"${SECRET}"` });
    await ring.close();
    expect(warn.mock.calls.map(([text]) => text)).toContainEqual(
      expect.stringMatching(/^secret: is in quotes/),
    );
  });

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

  it.each(Object.entries(TRANSPORTS))(
    "warns of a member with another, over %s",
    { tags: "slow" },
    async (_name, transportOn) => {
      const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
      onTestFinished(() => warn.mockRestore());
      const options = { members, settings, transport: transportOn(await freePort("127.0.0.1")) };
      await using _first = await createRing({ ...options, nodeId: 1, secret: SECRET });
      await using _second = await createRing({ ...options, nodeId: 2, secret: OTHER });
      await waitFor(() => warn.mock.calls.length === 2);
      expect(warn.mock.calls.map(([text]) => `${text}`.split(" has a different secret")[0]).sort()).toEqual([
        "secret: the member at 127.0.0.1",
        "secret: the member at 127.0.0.2",
      ]);
    },
  );

  it("refuses one that is missing or short", async () => {
    const port = await freePort("127.0.0.1");
    const open = (secret: string | undefined, transport = udpu({ port })) =>
      createRing({ nodeId: 1, members, transport, secret });
    await expect(open(undefined)).rejects.toThrow(/^secret: is missing.* pass insecure: true/);
    await expect(open("short")).rejects.toThrow("secret: has 5 characters");
  });

  it("refuses one that the transport would not use", async () => {
    const port = await freePort("127.0.0.1");
    const open = (secret: string | undefined, transport = udpu({ port })) =>
      createRing({ nodeId: 1, members, transport, secret });
    const unused = "secret: the transport does not use the secret";
    await expect(open(SECRET, udpu({ port, envelope: envelope(1) }))).rejects.toThrow(unused);
    const unaware: OpenTransport = ({ envelope: _, ...input }) => udpu({ port })(input);
    await expect(open(SECRET, unaware)).rejects.toThrow(unused);
  });
});

describe("createRing without a secret", () => {
  /** No machine has this address, so a transport that gets as far as its sockets fails in another way, or waits. */
  const exposed = [{ nodeId: 1, addresses: ["192.0.2.1"] }];

  it.each(Object.entries(TRANSPORTS))(
    "refuses an address other than loopback, over %s",
    async (_name, transportOn) => {
      const opening = createRing({ nodeId: 1, members: exposed, transport: transportOn(5405) });
      await expect(opening).rejects.toThrow(/^secret: is missing.* 192\.0\.2\.1 .* pass insecure: true/);
    },
  );

  it.each([
    ["insecure", { insecure: true, transport: udpu({ port: 5405 }) }],
    ["an envelope", { transport: udpu({ port: 5405, envelope: envelope(1) }) }],
  ])("accepts that address with %s", async (_name, options) => {
    await expect(createRing({ nodeId: 1, members: exposed, ...options })).rejects.toThrow("EADDRNOTAVAIL");
  });

  /** A transport that ignores the ring's checks. Its packets stay in memory. */
  const custom = (): OpenTransport => {
    const { transport } = createMemoryNetwork();
    return ({ nodeId, members, config, log }) => transport({ nodeId, members, config, log });
  };
  const listOf = (...addresses: (string | null)[][]) =>
    addresses.map((addresses, index) => ({ nodeId: index + 1, addresses }));

  it.each([
    ["its own address", listOf(["192.0.2.1"])],
    ["another member's address", listOf(["127.0.0.1"], ["192.0.2.2"])],
    ["a second link", listOf(["127.0.0.1", "2001:db8::1"])],
    ["a host name", listOf(["127.example.com"])],
    ["no address at all", listOf([])],
  ])("refuses a custom transport, and closes it, with %s", async (_name, members) => {
    const transport = custom();
    await expect(createRing({ nodeId: 1, members, transport })).rejects.toThrow(
      /^secret: is missing.*declareProtected/,
    );
    await using ring = await createRing({ nodeId: 1, members, transport, insecure: true });
    expect(ring.members).toEqual([1]);
  });

  it("accepts a custom transport on loopback, and any address if it declares itself protected", async () => {
    const loopback = listOf(["127.0.0.1"], ["0::1"], ["::ffff:127.0.0.3"], ["localhost"], [null]);
    await using local = await createRing({ nodeId: 1, members: loopback, transport: custom() });
    const transport: OpenTransport = (input) => {
      input.declareProtected?.();
      return custom()(input);
    };
    await using own = await createRing({ nodeId: 1, members: exposed, transport });
    await own.setMemberList(listOf(["192.0.2.1"], ["192.0.2.2"]));
    expect([local.members, own.members]).toEqual([[1], [1]]);
  });

  it("refuses to add an address other than loopback, and keeps the former list", async () => {
    const open = custom();
    const lists: (readonly Member[])[] = [];
    const transport: OpenTransport = async (input) =>
      Object.assign(await open(input), { setMemberList: async (list: Member[]) => void lists.push(list) });
    await using ring = await createRing({ nodeId: 1, members: listOf(["127.0.0.1"]), transport });
    await expect(ring.setMemberList(listOf(["127.0.0.1"], ["192.0.2.2"]))).rejects.toThrow(
      /^secret: is missing.* 192\.0\.2\.2 /,
    );
    expect(lists).toEqual([listOf(["127.0.0.1"])]);
  });

  it("refuses insecure together with a secret", async () => {
    const options = { nodeId: 1, members, transport: udpu({ port: 5405 }), secret: SECRET, insecure: true };
    await expect(createRing(options)).rejects.toThrow("insecure: cannot be combined with secret");
  });
});

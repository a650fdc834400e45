import { waitFor } from "@corosync/lab-process";
import { describe, it } from "vitest";
import { createMemoryNetwork, knet, type OpenTransport, udp, udpu } from "../src/index.ts";
import { transportCases } from "../src/transport-compliance.ts";
import { envelope, freePort, loopbackNetwork, MULTICAST_GROUP } from "./socket-ring.ts";

// @boundaries-ignore the example's transport must pass the same cases
const { tcp } = await import(new URL("../../../examples/ring/tcp-transport.mjs", import.meta.url).href);

const TRANSPORTS: Readonly<Record<string, (port: number) => OpenTransport>> = {
  udpu: (port) => udpu({ port }),
  "udpu with Node's sockets": (port) => udpu({ port, openDatagramSocket: null }),
  "udpu, encrypted": (port) => udpu({ port, envelope: envelope(1) }),
  udp: (port) => udp({ port, group: MULTICAST_GROUP }),
  "udp with broadcast, encrypted": (port) => udp({ port, group: "broadcast", envelope: envelope(1) }),
  knet: (port) => knet({ links: [{ port }] }),
  "knet with Node's sockets": (port) => knet({ links: [{ port }], openDatagramSocket: null }),
  // The given port is known to be free only for UDP. The kernel never assigns this one.
  "the example over TCP": () => tcp(5405),
  "a memory network": () => createMemoryNetwork().transport,
};

describe.each(Object.entries(TRANSPORTS))("%s", (_, transport) => {
  it.each(transportCases)("$name", { tags: "slow" }, async ({ run }) => {
    const prefix = loopbackNetwork();
    await run({
      members: (count) =>
        Array.from({ length: count }, (_, i) => ({ nodeId: i + 1, addresses: [`${prefix}.${i + 1}`] })),
      open: transport(await freePort(`${prefix}.1`)),
      until: (condition) => waitFor(condition),
    });
  });
});

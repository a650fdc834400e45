import { expect, it } from "vitest";
import { NativePeerSocket } from "./native-peer-socket.ts";

it("multicasts to the peers in the order in which they are given", async () => {
  let destinations: readonly string[] = [];
  const reached: string[] = [];
  const ignore = (): void => undefined;
  const local = {
    address: "192.0.2.1",
    port: 5405,
    bufferBytes: 1,
    trafficClass: 0,
    fixedSourcePort: true,
    dontFragment: false,
  };
  const socket = new NativePeerSocket(
    { ...local, received: ignore, portUnreachable: ignore, log: ignore },
    () => ({
      congested: false,
      setDestinations: (addresses) => {
        destinations = addresses;
      },
      multicast: (_, first, count) => reached.push(...destinations.slice(first, first + count)),
      send: () => null,
      routeMtuBytes: () => 1500,
      close: ignore,
    }),
  );
  await socket.setPeers(new Map([2, 3, 4].map((id) => [id, { address: `192.0.2.${id}`, port: 5405 }])));
  socket.multicast([4, 9, 2], { bytes: new Uint8Array(1), offsets: [0], lengths: [1], count: 1 });
  expect(reached).toEqual(["192.0.2.4", "192.0.2.2"]);
});

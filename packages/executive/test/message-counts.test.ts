import { ByteSpan } from "@corosync/codec";
import { requestHeader, type ServiceHost } from "@corosync/engine";
import { Icmap } from "@corosync/icmap";
import { expect, it } from "vitest";
import { BusCluster } from "./bus-cluster.ts";
import { silentService } from "./cpg-cluster.ts";

const UNUSED_FN = 0;
const USED_FN = 1;
/** A queue size that holds two messages, since each counts as a full packet. */
const ROOM_FOR_TWO = 3000;

it("messages of a service are counted by function when sent and when received", () => {
  const map = new Icmap();
  const cluster = new BusCluster();
  let host: ServiceHost | null = null;
  const talking = {
    ...silentService(9, "talking"),
    messages: [() => undefined, () => undefined],
    start: (given: ServiceHost) => {
      host = given;
    },
  };
  cluster.add(1, { services: [talking], map, queueBytes: ROOM_FOR_TWO });
  cluster.form([1]);
  const send = () => host?.multicast(USED_FN, new ByteSpan(new Uint8Array(requestHeader.size)));
  expect(send()).toBe(true);
  expect(send()).toBe(true);
  expect(send()).toBe(false);
  const countsOf = (fn: number) => ({
    sent: map.u64(`runtime.services.talking.${fn}.tx`),
    received: map.u64(`runtime.services.talking.${fn}.rx`),
  });
  expect(countsOf(UNUSED_FN)).toEqual({ sent: 0n, received: 0n });
  expect(countsOf(USED_FN)).toEqual({ sent: 2n, received: 0n });
  cluster.bus.settle();
  expect(countsOf(UNUSED_FN)).toEqual({ sent: 0n, received: 0n });
  expect(countsOf(USED_FN)).toEqual({ sent: 2n, received: 2n });
});

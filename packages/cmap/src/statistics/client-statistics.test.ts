import type { ServerConnection } from "@corosync/ipc";
import { slowdownAt } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { TRACK } from "../protocol/message-ids.ts";
import { ClientStatistics } from "./client-statistics.ts";
import { StatisticsMap } from "./statistics-map.ts";

const connection = (id: number) => ({ id, credentials: null }) as ServerConnection;

it.each([
  { others: "clients", add: (id: number, clients: ClientStatistics) => clients.opened(2, connection(id)) },
  {
    others: "trackers",
    add: (id: number, _: ClientStatistics, map: StatisticsMap) =>
      map.track(`stats.other.${id}`, TRACK.add | TRACK.delete, () => expect.unreachable()),
  },
])(
  "adds and removes a client's keys about as fast with 4,000 other $others as with none",
  { tags: "slow" },
  ({ add }) => {
    const slowdown = slowdownAt(4000, (size) => {
      const map = new StatisticsMap();
      const clients = new ClientStatistics(map, () => "program");
      for (let n = 0; n < size; n++) add(100 + n, clients, map);
      return () => {
        for (let id = 0; id < 20; id++) clients.opened(0, connection(id));
        for (let id = 0; id < 20; id++) clients.closed(connection(id));
      };
    });
    expect(slowdown).toBeLessThan(8);
  },
);

it("notifies the newest tracker first, whether it tracks a key or a prefix", () => {
  const map = new StatisticsMap();
  const notified: number[] = [];
  const key = "stats.ipcs.service0.0.0x1.queued";
  const ends = [key, key, "stats.", key, null].map((text, index) =>
    map.track(text, TRACK.add | TRACK.delete | (index % 3 === 0 ? 0 : TRACK.prefix), (change) => {
      if (change.key === key) notified.push(index);
    }),
  );
  const clients = new ClientStatistics(map, () => "program");
  clients.opened(0, connection(1));
  for (const end of ends.slice(2)) if (typeof end === "function") end();
  clients.closed(connection(1));
  expect(notified).toEqual([4, 3, 2, 1, 0, 1, 0]);
});

import type { ServerConnection } from "@corosync/ipc";
import { slowdownAt } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { ExtraInformationEvents } from "./extra-information-events.ts";
import { Notifications } from "./notifications.ts";
import type { VoteState } from "./vote-state.ts";

it("adds and removes a tracker about as fast with 8,000 others as with none", () => {
  const tracker = () => ({ server: {} as ServerConnection, context: new Uint8Array(8) });
  const slowdown = slowdownAt(8000, (size) => {
    const notifications = new Notifications({} as VoteState, new ExtraInformationEvents(undefined));
    for (let n = 0; n < size; n++) notifications.add(tracker());
    return () => {
      const trackers = Array.from({ length: 200 }, tracker);
      for (const each of trackers) if (!notifications.isTracking(each.server)) notifications.add(each);
      for (const { server } of trackers) notifications.remove(server);
    };
  });
  expect(slowdown).toBeLessThan(8);
});

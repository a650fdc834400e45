import { describe, expect, it } from "vitest";
import { ViewEvents } from "./group-checker.ts";

describe("the events of a view", () => {
  it("are listed in order, with changes distinct from messages", () => {
    const events = new ViewEvents();
    events.message("1/1000", 0);
    events.change("2/1001/join");
    events.message("2/1001", 0);
    events.message("1/1000", 1);
    expect(events.names()).toEqual(["1/1000:0", "view:2/1001/join", "2/1001:0", "1/1000:1"]);
  });
});

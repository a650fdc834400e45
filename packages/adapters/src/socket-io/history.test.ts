import { describe, expect, it } from "vitest";
import { History, type Numbered } from "./history.ts";

const event = (server: number, sequence: number): Numbered => ({
  server,
  sequence,
  namespace: "/",
  command: {
    kind: "broadcast",
    sockets: { rooms: [], except: [] },
    type: 2,
    data: [`${server}/${sequence}`],
  },
});

/** Servers 1 and 2, which have a message of server 3. */
function servers(maxBytes = 1_000_000) {
  const both = [new History(1, maxBytes), new History(2, maxBytes)] as const;
  const order = (...messages: Numbered[]) => {
    for (const message of messages) for (const history of both) history.ordered(message, 0, 0);
  };
  order(event(3, 1));
  return { one: both[0], two: both[1], order };
}

const namesOf = (events: unknown[][] | null) => events?.map(([name]) => name);

describe("History", () => {
  it("gives each event once, although servers send their own before the ring orders them", () => {
    const { one, two, order } = servers();
    two.sent(event(2, 1), 0);
    one.sent(event(1, 1), 0);
    const { offset } = one;
    one.sent(event(1, 2), 0);
    order(event(2, 1), event(1, 1), event(1, 2));
    two.sent(event(2, 2), 0);
    const missed = two.missed("/", [], offset)!;
    expect(namesOf(missed)).toEqual(["2/1", "1/2", "2/2"]);
    // The client may be disconnected again after any of them.
    order(event(2, 2));
    const rest = missed.map(([, next]) => namesOf(one.missed("/", [], next as string)));
    expect(rest).toEqual([["1/2", "2/2"], ["2/2"], []]);
  });

  it("refuses an offset from before a gap in a server's numbers, or from before it came back", () => {
    const { one, order } = servers();
    order(event(2, 1));
    const beforeGap = one.offset;
    order(event(2, 3));
    expect([one.missed("/", [], beforeGap), one.missed("/", [], one.offset)]).toEqual([null, []]);
    const beforeLeaving = one.offset;
    one.left(2);
    order(event(2, 4));
    expect(one.missed("/", [], beforeLeaving)).toBeNull();
  });

  it("forgets the oldest events when it is full", () => {
    const { one, order } = servers(10_000);
    const offsets = Array.from({ length: 100 }, (_, index) => {
      order(event(2, index + 1));
      return one.offset;
    });
    expect(one.missed("/", [], offsets[70]!)).toBeNull();
    expect(one.missed("/", [], offsets[90]!)).toHaveLength(9);
  });

  it.each(["", "...", "a.b.c.d", "1"])("refuses the offset %j", (offset) => {
    expect(servers().one.missed("/", [], offset)).toBeNull();
  });
});

import { expect, it } from "vitest";
import { decodeMessage, encodeMessage } from "../../src/protocol/messages.ts";
import { describe } from "../../src/protocol/read-only-reason.ts";
import { type Member, threeMembers } from "./stepped-group.ts";

/** Makes a member send the status of a build before release 0.3.0. Such a build never ends a view because of that status. */
function omitHasServed({ host }: Member): void {
  const { send } = host;
  host.send = (bytes) => {
    const message = decodeMessage(bytes)!;
    if (message.kind === "viewChange") return;
    send(message.kind === "status" ? encodeMessage({ ...message, hasServed: undefined }) : bytes);
  };
}

/** Returns a group in which the member `c` has just begun a view as such a build. */
function withUnsupportedMember(holds: Member["holds"] = null): ReturnType<typeof threeMembers> {
  const members = threeMembers("disk");
  members.write("x");
  omitHasServed(members.c);
  members.c.holds = holds;
  members.group.newRing();
  members.group.pass(1500);
  return members;
}

it("a member whose status lacks hasServed is named, and gets no vote", () => {
  const { a, b } = withUnsupportedMember();
  expect(describe(a.replica.readOnlyReason!).message).toBe(
    "a build before release 0.3.0 has the store open on node 3; stop the programs there, or upgrade them to release 0.3.0",
  );
  expect([...a.all("vote"), ...b.all("vote"), ...a.errors, ...b.errors]).toEqual([]);
});

it("a write waits until that member has left, and is then applied in a new view", () => {
  const { group, a, b, c, write } = withUnsupportedMember();
  write("y");
  expect(b.application.items).toEqual(["x"]);
  const refusedView = a.all("status").at(-1)!.view;
  group.remove(c);
  group.run();
  expect(b.application.items).toEqual(["x", "y"]);
  expect(a.all("vote").map(({ view }) => view)).not.toContain(refusedView);
});

it("that member is also refused if its status arrives after the term has begun", () => {
  const { group, a, c } = withUnsupportedMember("status");
  expect(a.reason).toBeUndefined();
  c.holds = null;
  group.run();
  expect(a.reason).toBe("unsupportedRelease");
});

it("that member is also refused if its status arrives during the vote", () => {
  const { group, a, b, c } = threeMembers("disk");
  omitHasServed(c);
  [b.holds, c.holds] = ["vote", "all"];
  group.newRing();
  group.pass(200);
  expect(a.all("vote")).toHaveLength(1);
  c.holds = "vote";
  group.pass(200);
  expect(a.reason).toBe("unsupportedRelease");
});

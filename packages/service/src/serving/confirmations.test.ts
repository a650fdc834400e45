import { expect, it } from "vitest";
import { idleRound, samplePlan } from "../../test/idle-round.ts";
import { Commit } from "./commit.ts";
import { Confirmations } from "./confirmations.ts";

it.each([[["first"]], [["first", "second"]]])(
  "a late message of the ring does not confirm again what a datagram has confirmed (queries: %j)",
  (queries) => {
    const { round, node } = idleRound();
    const confirmations = new Confirmations(round, new Commit(round, samplePlan()));
    const confirmed: string[] = [];
    for (const query of queries) confirmations.confirm(() => confirmed.push(query));
    confirmations.answered(2, 1);
    confirmations.delivered(1);
    node.token();
    expect(confirmed).toEqual(["first"]);
  },
);

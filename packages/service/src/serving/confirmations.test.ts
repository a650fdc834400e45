import { expect, it } from "vitest";
import { idleRound, samplePlan } from "../../test/idle-round.ts";
import { Confirmations } from "./confirmations.ts";

it.each([[["first"]], [["first", "second"]]])(
  "a late message of the ring does not confirm again what a datagram has confirmed (queries: %j)",
  (queries) => {
    const { round, parts, rules, node } = idleRound();
    const confirmations = new Confirmations(round, parts, rules.createCommit(round, samplePlan(), parts));
    const confirmed: string[] = [];
    for (const query of queries) confirmations.confirm(() => confirmed.push(query));
    confirmations.answered(2, 1);
    confirmations.delivered(1);
    node.token();
    expect(confirmed).toEqual(["first"]);
  },
);

import { expect, it } from "vitest";
import { because, describe } from "../../src/protocol/read-only-reason.ts";

it.each(["noMajority", "noProgram", "otherOptions", "copiesGone", "stateElsewhere"] as const)(
  "names the nodes of %s",
  (code) => {
    expect(describe(because(code, [7])).message).toContain(" node 7");
  },
);

it("has a different sentence for each reason without nodes", () => {
  const ofMember = ["joining", "stopped", "disconnected", "stalled", "catchingUp"] as const;
  const ofVoters = ["election", "majorityCatchingUp", "noVoters", "logsConflict"] as const;
  const codes = [...ofMember, ...ofVoters, "noState", "memberSilent", "stateLost"] as const;
  const messages = codes.map((code) => describe(because(code)).message).filter(Boolean);
  expect(new Set(messages).size).toBe(codes.length);
});

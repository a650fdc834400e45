import { describe, expect, it } from "vitest";
import { INFO_FLAG } from "../protocol/message-ids.ts";
import { deviceStateText, voteFlagNames } from "./vote-flag-names.ts";
import { voteInformation } from "./vote-information.ts";

function information(...flags: (keyof typeof INFO_FLAG)[]) {
  return voteInformation({
    nodeId: 1,
    state: 1,
    votes: 1,
    expectedVotes: 2,
    highestExpected: 2,
    totalVotes: 2,
    quorum: 1,
    flags: flags.reduce((bits, flag) => bits | INFO_FLAG[flag], 0),
    deviceVotes: 1,
    deviceName: "",
  });
}

// spec config-and-tools 12.3
describe("corosync-quorumtool's flag names", () => {
  it.each([
    [[], []],
    [
      ["quorate", "twoNode", "waitForAll"],
      ["2Node", "Quorate", "WaitForAll"],
    ],
    [
      ["deviceRegistered", "allowDownscale", "autoTieBreaker", "lastManStanding", "quorate"],
      ["Quorate", "LastManStanding", "AutoTieBreaker", "AllowDownscale", "Qdevice"],
    ],
  ] as const)("flags %j are %j", (flags, names) => {
    expect(voteFlagNames(information(...flags))).toEqual(names);
  });

  it.each([
    [["deviceAlive", "deviceCastsVote"], "NR"],
    [["deviceRegistered"], "NA,NV,NMW"],
    [["deviceRegistered", "deviceAlive", "deviceCastsVote", "deviceMasterWins"], "A,V,MW"],
  ] as const)("a device with %j is %s", (flags, text) => {
    expect(deviceStateText(information(...flags).device)).toBe(text);
  });
});

import type { DeviceInformation, VoteInformation } from "./vote-information.ts";

/** A node's flags, named and ordered as in corosync-quorumtool: `["2Node", "Quorate"]`. */
export function voteFlagNames(information: VoteInformation): string[] {
  const flags: readonly (readonly [boolean, string])[] = [
    [information.twoNode, "2Node"],
    [information.quorate, "Quorate"],
    [information.waitForAll, "WaitForAll"],
    [information.lastManStanding, "LastManStanding"],
    [information.autoTieBreaker, "AutoTieBreaker"],
    [information.allowDownscale, "AllowDownscale"],
    [information.device.registered, "Qdevice"],
  ];
  return flags.flatMap(([on, name]) => (on ? [name] : []));
}

/** The state of a node's quorum device as corosync-quorumtool writes it: "A,V,NMW", or "NR" without one. */
export function deviceStateText(device: DeviceInformation): string {
  if (!device.registered) return "NR";
  const names = [device.alive ? "A" : "NA", device.castsVote ? "V" : "NV", device.masterWins ? "MW" : "NMW"];
  return names.join(",");
}

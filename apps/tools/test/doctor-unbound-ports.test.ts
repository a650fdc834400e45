import type { LinkSettings } from "@corosync/config";
import { expect, it } from "vitest";
import type { Settings } from "../src/doctor/evidence.ts";
import { unboundPortKeys } from "../src/doctor/unbound-ports.ts";
import { device, evidence } from "./doctor-evidence.ts";

const RUNNING = evidence({}).settings!;
const LINK = RUNNING.links[0]!;
const OLD = { address: "192.0.2.1", port: 5405, unsentBytes: 0 };

/** The file says 5500, and the daemon listens on 5405. */
function keys({ sockets = [OLD], running = RUNNING, interfaces = [device()], transport = "udp" } = {}) {
  const written = { linkNumber: 0, port: 5500, knet: { transport } } as LinkSettings;
  return unboundPortKeys([written], running, interfaces, sockets);
}

it("a port of the file is not loaded if only another address has it", () => {
  const sockets = [OLD, { ...OLD, address: "198.51.100.1", port: 5500 }];
  expect(keys({ sockets })).toEqual(["totem.interface.0.mcastport"]);
});

it.each([
  ["it is bound", { sockets: [OLD, { ...OLD, port: 5500 }] }],
  ["the sockets are unknown", { sockets: [] }],
  ["the link uses SCTP", { transport: "sctp" }],
  ["the interface is down", { interfaces: [device({ state: "disabled" })] }],
  ["the daemon lacks the link", { running: { ...RUNNING, links: [] } satisfies Settings }],
  ["the node is alone", { running: { ...RUNNING, links: [{ ...LINK, members: LINK.members.slice(0, 1) }] } }],
])("a port is not reported if %s", (_title, difference) => {
  expect(keys(difference)).toEqual([]);
});

/**
 * ring-node NODEID TRANSPORT MEMBER...
 *
 * A node of a ring without a daemon's configuration file: openTotem and an executive without services.
 * TRANSPORT is "udpu" or the address of a multicast group, MEMBER is NODEID=ADDRESS. It logs as a daemon
 * does; its input takes new member lists: "members MEMBER...".
 */
import { randomInt } from "node:crypto";
import { createInterface } from "node:readline";
import { createExecutive } from "@corosync/executive";
import { type Member, udp, udpu } from "@corosync/totem";
import { openTotem, RingIdFile, totemConfig } from "@corosync/totem/internal";

const PORT = 5405;
const TOKEN_TIMEOUT_MS = 1000;

function member(arg: string): Member {
  const [nodeId, address] = arg.split("=");
  return { nodeId: Number(nodeId), addresses: [address ?? ""] };
}

function log(subsystem: string, level: string, text: string): void {
  process.stdout.write(`${level} [${subsystem.padEnd(6)}] ${text}\n`);
}

const [id, transport = "udpu", ...args] = process.argv.slice(2);
const nodeId = Number(id);
const members = args.map(member);
const driver = await openTotem({
  transport: transport === "udpu" ? udpu({ port: PORT }) : udp({ port: PORT, group: transport }),
  config: totemConfig(members.length, { tokenTimeoutMs: TOKEN_TIMEOUT_MS }),
  nodeId,
  members,
  ringIds: new RingIdFile("/var/lib/corosync", nodeId),
  log: (level, text) => log("TOTEM", level, text),
  onFatal: ({ message }) => {
    log("TOTEM", "error", message);
    process.exit(1);
  },
});
createExecutive({
  totem: driver.totem.groups,
  services: [],
  log,
  random: () => randomInt(2 ** 32),
  nowMs: () => performance.now(),
  setTimer: (ms, expired) => {
    const timer = setTimeout(expired, ms);
    return () => clearTimeout(timer);
  },
});
driver.start();
for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...list] = line.split(" ");
  if (command !== "members") throw new Error(`unknown command: ${line}`);
  await driver.setMemberList(list.map(member));
  log("LAB", "notice", `The member list is ${list.join(" ")}`);
}
await driver.leave();

import { type CpgEvent, type CpgGroup, connect } from "@corosync/client";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { DaemonProcess, READY, Sandbox } from "./daemon-process.ts";

let sandbox: Sandbox;
let daemon: DaemonProcess | null = null;
beforeEach(() => {
  sandbox = new Sandbox();
});
afterEach(async () => {
  await daemon?.kill("SIGKILL");
  sandbox.remove();
});

async function start(): Promise<DaemonProcess> {
  daemon = new DaemonProcess(["-f", ...sandbox.args]);
  await daemon.logged(READY);
  return daemon;
}

/** Returns the types of the next events, up to and including the first of the given type. */
async function until(group: CpgGroup, type: CpgEvent["type"]): Promise<string[]> {
  const types: string[] = [];
  for await (const event of group) {
    types.push(event.type);
    if (event.type === type) break;
  }
  return types;
}

describe("a client of a daemon that is restarted", () => {
  for (const signal of ["SIGTERM", "SIGKILL"] as const)
    it(`is notified, and rejoins its group after ${signal}`, async () => {
      const first = await start();
      await using cluster = await connect({ socketDirectory: sandbox.path, reconnect: { initialMs: 20 } });
      const reported: string[] = [];
      cluster.on("disconnected", () => reported.push("disconnected"));
      cluster.on("reconnected", () => reported.push("reconnected"));
      const group = await cluster.cpg.join("g");
      expect(await until(group, "configuration")).toEqual(["membership", "configuration"]);
      await first.kill(signal);
      await start();
      expect(await until(group, "configuration")).toEqual([
        "disconnected",
        "reconnected",
        "membership",
        "configuration",
      ]);
      await group.multicast(new TextEncoder().encode("after"));
      expect(await until(group, "message")).toEqual(["message"]);
      expect(await cluster.cpg.membership("g")).toEqual([{ nodeId: 1, pid: process.pid }]);
      expect(reported).toEqual(["disconnected", "reconnected"]);
    });
});

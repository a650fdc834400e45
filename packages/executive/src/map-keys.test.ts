import type { ServiceEngine } from "@corosync/engine";
import { Icmap } from "@corosync/icmap";
import type { ConfigurationChange } from "@corosync/virtual-synchrony";
import { describe, expect, it } from "vitest";
import { MemberKeys, ServiceKeys } from "./map-keys.ts";

const shown = (map: Icmap, prefix: string) =>
  [...map.keys(prefix)].map((key) => {
    const type = map.get(key)?.type;
    const value = map.string(key) ?? map.u64(key) ?? map.number(key, "u32") ?? map.number(key, "u16");
    return `${key} (${type}) = ${value}`;
  });

const engine = (name: string, functions: number): ServiceEngine => ({
  id: 2,
  name,
  description: "",
  subsystem: "",
  ipcName: null,
  unloadPriority: 1,
  requests: [],
  messages: Array.from({ length: functions }, () => () => {}),
  sync: null,
  start: () => {},
});

describe("the keys of a service (spec quorum 5.1)", () => {
  it("name it and count the messages of its functions", () => {
    const map = new Icmap();
    const keys = new ServiceKeys(map, engine("corosync_cpg", 2));
    keys.sent[1]!.increment();
    keys.received[1]!.increment();
    keys.received[1]!.increment();
    expect(shown(map, "")).toEqual([
      "internal_configuration.service.2.name (str) = corosync_cpg",
      "internal_configuration.service.2.ver (u32) = 0",
      "runtime.services.cpg.0.rx (u64) = 0",
      "runtime.services.cpg.0.tx (u64) = 0",
      "runtime.services.cpg.1.rx (u64) = 2",
      "runtime.services.cpg.1.tx (u64) = 1",
      "runtime.services.cpg.service_id (u16) = 2",
    ]);
  });

  it("are not shared with another service", () => {
    const map = new Icmap();
    for (const [id, name] of ["job_queue", "mail_queue", "corosync_mon", "mon"].entries())
      new ServiceKeys(map, { ...engine(name, 0), id });
    expect(shown(map, "runtime.")).toEqual([
      "runtime.services.job_queue.service_id (u16) = 0",
      "runtime.services.mail_queue.service_id (u16) = 1",
      "runtime.services.mon.service_id (u16) = 2",
      "runtime.services.mon:3.service_id (u16) = 3",
    ]);
  });

  it("have a valid key name, whatever the service is called", () => {
    const map = new Icmap();
    new ServiceKeys(map, engine("@corosync/lock v1", 1));
    expect([...map.keys("runtime.")]).toContain("runtime.services.-corosync/lock-v1.0.rx");
  });
});

describe("the keys of the members (spec quorum 5.1)", () => {
  const change = ({ left = [], joined = [] }: Partial<ConfigurationChange>): ConfigurationChange => ({
    kind: "regular",
    members: [],
    left,
    joined,
    ringId: { representative: 1, sequence: 8 },
  });

  it("hold each member's status, join count and address", () => {
    const map = new Icmap();
    const members = new MemberKeys(map, (nodeId) => `r(0) ip(192.0.2.${nodeId}) `);
    const reported: string[] = [];
    map.track("", { add: true, modify: true, delete: true, prefix: true }, ({ event, key }) =>
      reported.push(`${event} ${key.slice("runtime.members.".length)}`),
    );
    members.configurationChanged(change({ joined: [1, 2] }));
    expect(reported).toEqual([
      "add 1.ip",
      "add 1.join_count",
      "add 1.status",
      "add 2.ip",
      "add 2.join_count",
      "add 2.status",
    ]);
    members.configurationChanged(change({ left: [2, 3] }));
    members.configurationChanged(change({ joined: [2] }));
    expect(reported.slice(6)).toEqual(["modify 2.status", "modify 2.join_count", "modify 2.status"]);
    expect(shown(map, "runtime.members.2.")).toEqual([
      "runtime.members.2.ip (str) = r(0) ip(192.0.2.2) ",
      "runtime.members.2.join_count (u32) = 2",
      "runtime.members.2.status (str) = joined",
    ]);
  });

  it("are restored after a client has overwritten them", () => {
    const map = new Icmap();
    const members = new MemberKeys(map, () => "");
    members.configurationChanged(change({ joined: [1] }));
    map.setString("runtime.members.1.join_count", "many");
    members.configurationChanged(change({ left: [1], joined: [1] }));
    expect(map.number("runtime.members.1.join_count", "u32")).toBe(1);
  });
});

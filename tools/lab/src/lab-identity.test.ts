import { LabProcess } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import { isAlive, LabIdentity, processOwner } from "./lab-identity.ts";

describe("LabIdentity", () => {
  it("gives different labs different names and subnets, and interfaces short names", () => {
    const one = new LabIdentity("73mx0");
    const other = new LabIdentity("73mx1");
    expect(one.hostNamespace(1)).not.toBe(other.hostNamespace(1));
    expect(one.subnet).not.toBe(other.subnet);
    expect(one.address(3)).toMatch(/^10\.\d+\.\d+\.3$/);
    expect(one.portName(250).length).toBeLessThanOrEqual(15);
  });

  it("gives each link a network of its own, whatever the name of the lab", () => {
    for (let number = 0; number < 2000; number++) {
      const identity = new LabIdentity(number.toString(36));
      const addresses = Array.from({ length: 8 }, (_, link) => identity.linkAddress(1, link));
      expect(new Set(addresses).size).toBe(8);
    }
  });

  it("rejects names that are unsafe in a command or path", () => {
    for (const name of ["", "a/b", "..", "-n", "A", "12345678901"]) {
      expect(() => new LabIdentity(name)).toThrow(/lab name/);
    }
  });
});

describe("processOwner", () => {
  it("distinguishes a running process from a dead one and from a reused pid", async () => {
    const child = new LabProcess(["sleep", "60"]);
    const owner = processOwner(child.pid)!;
    expect(isAlive(owner)).toBe(true);
    expect(isAlive({ ...owner, startTimeTicks: "1" })).toBe(false);
    await child.kill();
    expect(isAlive(owner)).toBe(false);
  });
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { simulateService } from "@corosync/simulator";
import { service } from "./service.js";

test("no two hosts are told the same address, under partitions and crashes", () =>
  simulateService(service, {
    told: () => new Set<string>(), // the addresses that hosts believe to have
    operate: async (pool, random, inUse) => {
      const host = `host-${random.next()}`;
      const address = await pool.assign(host);
      assert.ok(!inUse.has(address), `${address} was given to two hosts`);
      if (random.chance(0.5)) inUse.add(address);
      else await pool.release(host);
    },
    check: (assigned) => assert.equal(new Set(assigned.values()).size, assigned.size),
  }));

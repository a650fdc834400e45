import assert from "node:assert/strict";
import { test } from "node:test";
import { simulateService } from "@corosync/simulator";
import { service } from "./service.js";

test("no two hosts have the same address, under partitions and crashes", () =>
  simulateService(service, {
    operate: (pool, random) => {
      const host = `host-${random.below(150)}`;
      return random.chance(0.8) ? pool.assign(host) : pool.release(host);
    },
    check: (assigned) => assert.equal(new Set(assigned.values()).size, assigned.size),
  }));

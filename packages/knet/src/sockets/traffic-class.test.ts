import { expect, it } from "vitest";
import { trafficClassOf } from "./traffic-class.ts";

it.each([-1, 64, 1.5])("refuses the code point %s", (dscp) => {
  expect(() => trafficClassOf(dscp, true)).toThrow(`between 0 and 63, but is ${dscp}`);
});

it("refuses a code point that the sockets cannot set", () => {
  expect(() => trafficClassOf(46, false)).toThrow("dscp needs @corosync/native");
});

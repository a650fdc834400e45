import { expect, it } from "vitest";
import { processIds, setIdRefusal } from "./set-id.ts";

const ids = { uid: 1000, effectiveUid: 1000, gid: 100, effectiveGid: 100 };

it("refuses to run setuid or setgid", () => {
  expect(setIdRefusal(ids)).toBeNull();
  expect(setIdRefusal(processIds())).toBeNull();
  expect(setIdRefusal({ ...ids, effectiveUid: 0 })).toBe(
    "corosync refuses to run setuid: the process was started by uid 1000, but has the effective uid 0.",
  );
  expect(setIdRefusal({ ...ids, effectiveGid: 0 })).toBe(
    "corosync refuses to run setgid: the process was started by gid 100, but has the effective gid 0.",
  );
  // Dropping privileges through setuid is refused as well.
  expect(setIdRefusal({ ...ids, uid: 0 })).toMatch(/setuid/);
});

import { once } from "node:events";
import { CsError } from "@corosync/client";
import { describe, expect, it } from "vitest";
import { awaitRing } from "./ring-timeout.ts";

describe("awaitRing", () => {
  it("says what is waited for, and ends", async () => {
    const told: (string | null)[] = [];
    const never = async (signal: AbortSignal) => {
      await once(signal, "abort");
      signal.throwIfAborted();
    };
    const waiting = awaitRing(never, (what) => told.push(what), 50);
    await expect(waiting).rejects.toMatchObject({ code: "CS_ERR_TIMEOUT" });
    expect(told).toEqual([expect.stringContaining("the ring"), null]);
  });

  it("hands on answers and refusals that come in time", async () => {
    expect(
      await awaitRing(
        async () => 5,
        () => {},
      ),
    ).toBe(5);
    const refused = async () => Promise.reject(new CsError("CS_ERR_ACCESS", "test"));
    await expect(awaitRing(refused, () => {})).rejects.toMatchObject({ code: "CS_ERR_ACCESS" });
  });
});

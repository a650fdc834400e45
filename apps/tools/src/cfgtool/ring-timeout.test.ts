import { once } from "node:events";
import { CsError } from "@corosync/client";
import { describe, expect, it } from "vitest";
import { awaitRing } from "./ring-timeout.ts";

describe("awaitRing", () => {
  it("shows a waiting indicator and times out", async () => {
    const reported: (string | null)[] = [];
    const never = async (signal: AbortSignal) => {
      await once(signal, "abort");
      signal.throwIfAborted();
    };
    const waiting = awaitRing(never, (what) => reported.push(what), 50);
    await expect(waiting).rejects.toMatchObject({ code: "CS_ERR_TIMEOUT" });
    expect(reported).toEqual([expect.stringContaining("the ring"), null]);
  });

  it("passes on results and errors that arrive before the timeout", async () => {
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

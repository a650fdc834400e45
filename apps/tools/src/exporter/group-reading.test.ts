import type { Cluster, GroupEntry } from "@corosync/client";
import { describe, expect, it } from "vitest";
import { PROCESSES_MAX, readableName, readGroups } from "./group-reading.ts";

function clusterWith(count: number): Cluster {
  async function* groups(): AsyncGenerator<GroupEntry> {
    for (let pid = 0; pid < count; pid++)
      yield { name: Buffer.from(`group ${pid >> 1}`), nodeId: 1 + (pid % 2), pid };
  }
  return { cpg: { groups } } as unknown as Cluster;
}

describe("the groups of a page", () => {
  it("list their members, and are truncated when there are too many", async () => {
    const { signal } = new AbortController();
    expect(await readGroups(clusterWith(3), signal)).toEqual({
      groups: [
        {
          name: "group 0",
          members: [
            { nodeId: 1, pid: 0 },
            { nodeId: 2, pid: 1 },
          ],
        },
        { name: "group 1", members: [{ nodeId: 1, pid: 2 }] },
      ],
      complete: true,
    });
    expect(await readGroups(clusterWith(PROCESSES_MAX), signal)).toMatchObject({ complete: true });
    const { groups, complete } = await readGroups(clusterWith(20_000), signal);
    expect([groups.length, complete]).toEqual([PROCESSES_MAX / 2, false]);
  });

  it("have invisible characters in their names escaped", () => {
    const text = (name: string | Uint8Array) => readableName(Buffer.from(name));
    expect(text("dlm:ls <b>Größe</b>")).toBe("dlm:ls <b>Größe</b>");
    expect(text("a\\b\n\u202Ec\0")).toBe("a\\\\b\\x0A\\xE2\\x80\\xAEc\\x00");
    expect(text(Uint8Array.of(0x61, 0xff, 0x5c, 0x62))).toBe("a\\xFF\\x5Cb");
  });
});

import { type Cluster, CsError } from "@corosync/client";
import { describe, expect, it } from "vitest";
import { DaemonConnection } from "./daemon-connection.ts";

describe("the connection to a daemon", () => {
  it("is made anew when the daemon hangs or refuses, which is told once", async () => {
    const log: string[] = [];
    let state: "answers" | "hangs" | "refuses" = "answers";
    let [opened, closed] = [0, 0];
    const cluster = { close: async () => void closed++ } as unknown as Cluster;
    const link = new DaemonConnection({
      connect: async () => {
        if (state === "refuses") throw new CsError("CS_ERR_ACCESS", "connect");
        opened++;
        return cluster;
      },
      connected: async () => undefined,
      log: (line) => log.push(line),
      timeoutMs: 20,
    });
    const ask = () =>
      link.ask((_, signal) =>
        state === "answers"
          ? Promise.resolve("an answer")
          : new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason))),
      );
    expect([await ask(), await ask(), link.trouble]).toEqual(["an answer", "an answer", null]);
    state = "hangs";
    expect([await ask(), await ask(), link.trouble]).toEqual([null, null, "no answer within 0.02 s"]);
    state = "refuses";
    expect([await ask(), link.trouble]).toEqual([null, expect.stringContaining("CS_ERR_ACCESS")]);
    state = "answers";
    expect([await ask(), link.trouble]).toEqual(["an answer", null]);
    expect(log).toEqual([
      "There are no metrics of the daemon: no answer within 0.02 s",
      expect.stringContaining("CS_ERR_ACCESS"),
      "The daemon answers again.",
    ]);
    expect([opened, closed]).toEqual([3, 2]);
  });

  it("is closed when what begins with it fails", async () => {
    let closed = 0;
    const cluster = { close: async () => void closed++ } as unknown as Cluster;
    const connected = () => Promise.reject(new CsError("CS_ERR_LIBRARY", "quorum trackstart"));
    const link = new DaemonConnection({
      connect: async () => cluster,
      connected,
      log: () => {},
      timeoutMs: 1000,
    });
    expect(await link.ask(async () => "an answer")).toBeNull();
    expect([closed, link.trouble]).toEqual([1, expect.stringContaining("trackstart")]);
  });
});

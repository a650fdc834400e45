import { type Cluster, CsError } from "@corosync/client";
import { describe, expect, it } from "vitest";
import { DaemonConnection } from "./daemon-connection.ts";

describe("the connection to a daemon", () => {
  it("reconnects when the daemon hangs or refuses, and logs the failure once", async () => {
    const log: string[] = [];
    let state: "answers" | "hangs" | "refuses" = "answers";
    let [opened, closed] = [0, 0];
    const cluster = { close: async () => void closed++ } as unknown as Cluster;
    const connection = new DaemonConnection({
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
      connection.ask((_, signal) =>
        state === "answers"
          ? Promise.resolve("an answer")
          : new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason))),
      );
    expect([await ask(), await ask(), connection.error]).toEqual(["an answer", "an answer", null]);
    state = "hangs";
    expect([await ask(), await ask(), connection.error]).toEqual([null, null, "no response within 0.02 s"]);
    state = "refuses";
    expect([await ask(), connection.error]).toEqual([null, expect.stringContaining("CS_ERR_ACCESS")]);
    state = "answers";
    expect([await ask(), connection.error]).toEqual(["an answer", null]);
    expect(log).toEqual([
      "Cannot read metrics from the daemon: no response within 0.02 s",
      expect.stringContaining("CS_ERR_ACCESS"),
      "Reconnected to the daemon.",
    ]);
    expect([opened, closed]).toEqual([3, 2]);
  });

  it("is closed when the connected callback fails", async () => {
    let closed = 0;
    const cluster = { close: async () => void closed++ } as unknown as Cluster;
    const connected = () => Promise.reject(new CsError("CS_ERR_LIBRARY", "quorum trackstart"));
    const connection = new DaemonConnection({
      connect: async () => cluster,
      connected,
      log: () => {},
      timeoutMs: 1000,
    });
    expect(await connection.ask(async () => "an answer")).toBeNull();
    expect([closed, connection.error]).toEqual([1, expect.stringContaining("trackstart")]);
  });
});

import { connect } from "@corosync/client";
import type { OpenConnection } from "@corosync/client/internal";
import { protocol } from "@corosync/cpg/internal";
import { encodeBareRequest } from "@corosync/engine/internal";
import { CsError } from "@corosync/ipc";
import { Errno } from "@corosync/ipc/internal";
import { describe, expect, it, vi } from "vitest";
import { FakeExecutive } from "./fake-executive.ts";

const NODE_ID_AT = protocol.localGetResponse.at.nodeId;
/** What `FakeExecutive` answers until it is restarted. */
const NODE_ID = 1;
const COUNT_REQUEST_ID = 0;

describe("connect", () => {
  it("shares one connection for requests", async () => {
    const service = new FakeExecutive();
    await using cluster = await connect({ open: service.open });
    expect(await Promise.all([cluster.cpg.localNodeId(), cluster.cpg.localNodeId()])).toEqual([
      NODE_ID,
      NODE_ID,
    ]);
    expect(service.opened).toBe(1);
  });

  it("closes its connection with the cluster", async () => {
    const service = new FakeExecutive();
    const cluster = await connect({ open: service.open });
    await cluster.close();
    expect(service.closed).toBe(1);
    await expect(cluster.cpg.localNodeId()).rejects.toThrow("CS_ERR_");
  });

  it("runs each hook once and closes its connection, although a hook throws", async () => {
    const service = new FakeExecutive();
    const cluster = await connect({ open: service.open });
    cluster.beforeClose(() => {
      throw new Error("a faulty hook");
    });
    const hook = vi.fn(async () => undefined);
    cluster.beforeClose(hook);
    await Promise.all([cluster.close(), cluster.close()]);
    await cluster.close();
    expect(hook).toHaveBeenCalledOnce();
    expect(service.closed).toBe(1);
  });

  it("rejects invalid reconnect delays immediately", async () => {
    const { open } = new FakeExecutive();
    const connecting = connect({ open, reconnect: { initialMs: 0 } });
    await expect(connecting).rejects.toThrow(
      new RangeError("reconnect.initialMs must be above 0 and at most maxMs (5000), but is 0"),
    );
  });

  it("waits for an executive that does not accept clients yet", async () => {
    const service = new FakeExecutive();
    service.refusals.push(-Errno.EAGAIN, -Errno.EAGAIN);
    await using cluster = await connect({ open: service.open });
    expect(await cluster.cpg.localNodeId()).toBe(NODE_ID);
  });

  it("does not wait if waitUntilReady is false", async () => {
    const service = new FakeExecutive();
    service.refusals.push(-Errno.EAGAIN);
    await expect(connect({ open: service.open, waitUntilReady: false })).rejects.toMatchObject({
      code: "CS_ERR_TRY_AGAIN",
    });
  });

  it("creates the client of any service, whose connections close with the cluster", async () => {
    const service = new FakeExecutive();
    const names: string[] = [];
    const cluster = await connect({
      open: (name, signal) => {
        names.push(name);
        return service.open(name, signal);
      },
    });
    const request = encodeBareRequest(COUNT_REQUEST_ID);
    const counter = cluster.service({
      ipcName: "count",
      createClient: (connector) => ({
        count: async () => {
          const connection = await connector.shared();
          const response = await connection.request(request);
          return new DataView(response.buffer).getUint32(NODE_ID_AT, true);
        },
      }),
    });
    expect(await counter.count()).toBe(NODE_ID);
    expect(names).toEqual(["cpg", "count"]);
    await cluster.close();
    expect(service.closed).toBe(2);
    await expect(counter.count()).rejects.toThrow("CS_ERR_BAD_HANDLE");
  });

  it("stops waiting when the signal aborts", async () => {
    const abort = new AbortController();
    const open: OpenConnection = () => {
      abort.abort(new Error("enough"));
      return Promise.reject(new CsError("CS_ERR_TRY_AGAIN", "connect"));
    };
    await expect(connect({ open, signal: abort.signal })).rejects.toThrow("enough");
  });

  it("fails with the executive's error", async () => {
    const service = new FakeExecutive();
    service.refusals.push(-Errno.EACCES);
    await expect(connect({ open: service.open })).rejects.toMatchObject({ code: "CS_ERR_ACCESS" });
  });

  it("keeps connecting for other callers when the first one aborts", async () => {
    const service = new FakeExecutive();
    await using cluster = await connect({ open: service.open, services: ["other"] });
    service.refusals.push(-Errno.EAGAIN);
    const abort = new AbortController();
    const first = cluster.cpg.localNodeId(abort.signal);
    const second = cluster.cpg.localNodeId();
    abort.abort(new Error("enough"));
    await expect(first).rejects.toThrow("enough");
    expect(await second).toBe(NODE_ID);
  });

  it("reconnects for the next request after the connection broke", async () => {
    const service = new FakeExecutive();
    const cluster = await connect({ open: service.open });
    await service.stop();
    const first = await cluster.cpg.localNodeId().catch((error: unknown) => error);
    expect(first).toBeInstanceOf(CsError);
    service.start();
    expect(await cluster.cpg.localNodeId()).toBe(service.incarnation);
    await cluster.close();
  });
});

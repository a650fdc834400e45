import { type ClientConnection, CsError } from "@corosync/ipc";
import { describe, expect, it } from "vitest";
import type { Session, SessionHandler } from "./service-link.ts";
import { SharedConnection } from "./shared-connection.ts";

const connection = (name: string) => ({ name }) as unknown as ClientConnection;
const away = new CsError("CS_ERR_LIBRARY", "connection lost");
const { signal } = new AbortController();

/** A link whose sessions the test controls. */
class Sessions {
  readonly handlers: SessionHandler[] = [];
  readonly seen: string[] = [];
  /** The error with which the link fails. */
  failure: Error | null = null;
  readonly shared = new SharedConnection(this, {
    resume: async (one) => void this.seen.push(`resumed ${(one as unknown as { name: string }).name}`),
    lost: ({ code }) => void this.seen.push(`lost ${code}`),
  });

  async session(handler: SessionHandler): Promise<Session> {
    this.handlers.push(handler);
    if (this.failure !== null) throw this.failure;
    return { close: () => Promise.resolve() };
  }
}

describe("a shared connection", () => {
  it("is opened once for all that ask, and prepared before they get it", async () => {
    const link = new Sessions();
    const asking = [link.shared.get(), link.shared.get()];
    const first = connection("first");
    await link.handlers[0]!.resume(first, signal);
    expect(await Promise.all(asking)).toEqual([first, first]);
    expect(await link.shared.get()).toBe(first);
    expect([link.handlers.length, link.seen]).toEqual([1, ["resumed first"]]);
  });

  it("is waited for while it is away", async () => {
    const link = new Sessions();
    void link.shared.get();
    const [handler] = link.handlers;
    await handler!.resume(connection("first"), signal);
    handler!.disconnected!(away);
    const impatient = link.shared.get(AbortSignal.abort(new Error("enough")));
    await expect(impatient).rejects.toThrow("enough");
    const patient = link.shared.get();
    const second = connection("second");
    await handler!.resume(second, signal);
    expect(await patient).toBe(second);
    expect(link.seen).toEqual(["resumed first", "lost CS_ERR_LIBRARY", "resumed second"]);
  });

  it("fails as its link does, says so once, and is opened anew for the next", async () => {
    const link = new Sessions();
    link.failure = new Error("nobody there");
    const failing = link.shared.get();
    await expect(failing).rejects.toMatchObject({ code: "CS_ERR_LIBRARY", cause: link.failure });
    link.failure = null;
    const next = link.shared.get();
    link.handlers[0]!.ended(away);
    const second = connection("second");
    await link.handlers[1]!.resume(second, signal);
    expect([await next, await link.shared.get()]).toEqual([second, second]);
    link.handlers[1]!.ended(null);
    void link.shared.get();
    expect(link.handlers).toHaveLength(3);
    expect(link.seen).toEqual(["lost CS_ERR_LIBRARY", "resumed second", "lost CS_ERR_BAD_HANDLE"]);
  });
});

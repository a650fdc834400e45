import type { ClientConnection } from "@corosync/ipc";
import { CsError } from "@corosync/ipc";
import { assert, describe, expect, it } from "vitest";
import { type Session, type SessionHandler, soleConnection } from "./service-connector.ts";
import { SharedConnection } from "./shared-connection.ts";

const connection = (name: string, isOpen = true) => ({ name, isOpen }) as unknown as ClientConnection;
const nameOf = (one: ClientConnection) => (one as unknown as { name: string }).name;
const lost = new CsError("CS_ERR_LIBRARY", "connection lost");
const { signal } = new AbortController();

/** A connector whose sessions the test controls. */
class Sessions {
  readonly handlers: SessionHandler[] = [];
  readonly seen: string[] = [];
  /** The error with which the connector fails. */
  failure: Error | null = null;
  readonly shared = new SharedConnection(this, {
    resume: async (one) => void this.seen.push(`resumed ${nameOf(one)}`),
    lost: ({ code }) => void this.seen.push(`lost ${code}`),
  });

  async session(handler: SessionHandler): Promise<Session> {
    this.handlers.push(handler);
    if (this.failure !== null) throw this.failure;
    return { close: () => Promise.resolve() };
  }
}

describe("a shared connection", () => {
  it("is opened once for all callers, and prepared before they get it", async () => {
    const connector = new Sessions();
    const asking = [connector.shared.get(), connector.shared.get()];
    const first = connection("first");
    await connector.handlers[0]!.resume(first, signal);
    expect(await Promise.all(asking)).toEqual([first, first]);
    expect(await connector.shared.get()).toBe(first);
    expect(connector.handlers.length).toBe(1);
    expect(connector.seen).toEqual(["resumed first"]);
  });

  it("makes callers wait during a reconnect", async () => {
    const connector = new Sessions();
    void connector.shared.get();
    const [handler] = connector.handlers;
    assert(handler?.disconnected);
    await handler.resume(connection("first"), signal);
    handler.disconnected(lost);
    const aborted = connector.shared.get(AbortSignal.abort(new Error("enough")));
    await expect(aborted).rejects.toThrow("enough");
    const waiting = connector.shared.get();
    const second = connection("second");
    await handler.resume(second, signal);
    expect(await waiting).toBe(second);
    expect(connector.seen).toEqual(["resumed first", "lost CS_ERR_LIBRARY", "resumed second"]);
  });

  it("does not hand out a connection that has failed, even before its connector reports that", async () => {
    const connector = new Sessions();
    const opening = connector.shared.get();
    const handler = connector.handlers[0]!;
    await handler.resume(connection("first"), signal);
    Object.assign(await opening, { isOpen: false });
    const waiting = connector.shared.get();
    handler.disconnected?.(lost);
    await handler.resume(connection("fails while it is prepared", false), signal);
    handler.disconnected?.(lost);
    await handler.resume(connection("third"), signal);
    expect(nameOf(await waiting)).toBe("third");
  });

  it("fails with its connector's error, reports that once, and reopens for the next caller", async () => {
    const connector = new Sessions();
    connector.failure = new Error("nobody there");
    const failing = connector.shared.get();
    await expect(failing).rejects.toMatchObject({ code: "CS_ERR_LIBRARY", cause: connector.failure });
    connector.failure = null;
    const next = connector.shared.get();
    connector.handlers[0]!.ended(lost);
    const second = connection("second");
    await connector.handlers[1]!.resume(second, signal);
    expect(await next).toEqual(second);
    expect(await connector.shared.get()).toEqual(second);
    expect(connector.seen).toEqual(["lost CS_ERR_LIBRARY", "resumed second"]);
  });

  it("reports a session that ends without an error as CS_ERR_BAD_HANDLE, and reopens", async () => {
    const connector = new Sessions();
    const opening = connector.shared.get();
    await connector.handlers[0]!.resume(connection("first"), signal);
    await opening;
    connector.handlers[0]!.ended(null);
    void connector.shared.get();
    expect(connector.handlers).toHaveLength(2);
    expect(connector.seen).toEqual(["resumed first", "lost CS_ERR_BAD_HANDLE"]);
  });
});

it.each([
  [lost, "CS_ERR_LIBRARY"],
  [null, "CS_ERR_BAD_HANDLE"],
])("a sole connection is not handed out after it has ended with %s", async (error, code) => {
  const ended = { ...connection("only", false), closed: Promise.resolve(error) };
  await expect(soleConnection(ended).shared()).rejects.toMatchObject({ code });
});

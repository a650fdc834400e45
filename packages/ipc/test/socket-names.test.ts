import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { Socket } from "node:net";
import { expect, it, onTestFinished, vi } from "vitest";
import { AddressInUseError, connectStream, listenStream, serviceAddress } from "../src/index.ts";
import { isAddressServed } from "../src/internal.ts";
import { Echo, shortRequest } from "./echo.ts";
import { isReply } from "./messages.ts";

async function listen(address: string) {
  const server = await listenStream({ service: "test", address, handler: new Echo() });
  onTestFinished(() => server.close());
  return server;
}

it("a server listens on all 108 bytes of the name", async () => {
  const name = randomUUID();
  await listen(serviceAddress(name));
  expect(readFileSync("/proc/net/unix", "latin1")).toContain(` ${`@${name}`.padEnd(108, "@")}\n`);
  const client = await connectStream({ address: serviceAddress(name) });
  expect(isReply(await client.request(shortRequest(1)), 1)).toBe(true);
});

it("a name is refused if another name would have the same address", () => {
  expect(() => serviceAddress("a\ud83d")).toThrow("lone surrogate");
  for (const name of ["./a", "b/../a", "/a", "b//a"])
    expect(() => serviceAddress(name, "/run/app"), name).toThrow("is not a valid service name");
  expect(serviceAddress("b/a.1", "/run/app")).toBe("/run/app/b/a.1");
});

it("a name is in use only while a server listens on it", async () => {
  const address = serviceAddress(randomUUID());
  expect(await isAddressServed(address)).toBe(false);
  await expect(connectStream({ address })).rejects.toThrow("Nothing is listening");
  const server = await listen(address);
  expect(await isAddressServed(address)).toBe(true);
  await expect(listen(address)).rejects.toBeInstanceOf(AddressInUseError);
  await server.close();
  expect(await isAddressServed(address)).toBe(false);
});

it("an unexpected error does not mean that an address is in use", async () => {
  const connect = vi.spyOn(Socket.prototype, "connect").mockImplementation(function (this: Socket) {
    return this.destroy(Object.assign(new Error("EMFILE"), { code: "EMFILE" }));
  });
  onTestFinished(() => connect.mockRestore());
  await expect(isAddressServed(serviceAddress(randomUUID()))).rejects.toMatchObject({ code: "EMFILE" });
});

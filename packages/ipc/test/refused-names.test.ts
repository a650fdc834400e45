import { execFileSync } from "node:child_process";
import cluster from "node:cluster";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { Server, Socket } from "node:net";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { AddressInUseError, connectStream, listenStream, serviceAddress } from "../src/index.ts";
import { isAddressServed } from "../src/internal.ts";
import { Echo, shortRequest } from "./echo.ts";
import { isReply } from "./messages.ts";

/**
 * Makes any version of Node fail to open a socket by its name, as libuv 1.48 to 1.50 does with EINVAL. A child process
 * gets the text of this function, so it uses nothing but its arguments.
 * @returns a function that undoes it
 */
function refuseNames(net: { Server: typeof Server; Socket: typeof Socket }, code: string): () => void {
  const { listen } = net.Server.prototype;
  const { connect } = net.Socket.prototype;
  const error = () => Object.assign(new Error(code), { code });
  net.Server.prototype.listen = function (this: Server, ...args: unknown[]) {
    if (!Object.hasOwn(args[0] as object, "path")) return Reflect.apply(listen, this, args);
    process.nextTick(() => this.emit("error", error()));
    return this;
  };
  net.Socket.prototype.connect = function (this: Socket) {
    return this.destroy(error());
  };
  return () => {
    net.Server.prototype.listen = listen;
    net.Socket.prototype.connect = connect;
  };
}

function refuse(code = "EINVAL"): () => void {
  const undo = refuseNames({ Server, Socket }, code);
  onTestFinished(undo);
  return undo;
}

async function listen(address: string) {
  const server = await listenStream({ service: "test", address, handler: new Echo() });
  onTestFinished(() => server.close());
  return server;
}

async function expectServed(address: string): Promise<void> {
  const client = await connectStream({ address });
  expect(isReply(await client.request(shortRequest(1)), 1)).toBe(true);
}

describe("where Node refuses the padded names of libqb", () => {
  it("a server listens on all 108 bytes of the name", async () => {
    const name = randomUUID();
    const undo = refuse();
    await listen(serviceAddress(name));
    undo();
    expect(readFileSync("/proc/net/unix", "latin1")).toContain(` ${`@${name}`.padEnd(108, "@")}\n`);
    await expectServed(serviceAddress(name));
  });

  it("a client connects", async () => {
    const address = serviceAddress(randomUUID());
    await listen(address);
    refuse();
    await expectServed(address);
  });

  it("a name is in use only while a server listens on it", async () => {
    const address = serviceAddress(randomUUID());
    refuse();
    expect(await isAddressServed(address)).toBe(false);
    await expect(connectStream({ address })).rejects.toThrow("Nothing is listening");
    const server = await listen(address);
    expect(await isAddressServed(address)).toBe(true);
    await expect(listen(address)).rejects.toBeInstanceOf(AddressInUseError);
    await server.close();
    expect(await isAddressServed(address)).toBe(false);
  });

  it("a worker of node:cluster is told where it can listen, and leaves the name free", async () => {
    const address = serviceAddress(randomUUID());
    refuse();
    const isWorker = vi.spyOn(cluster, "isWorker", "get").mockReturnValue(true);
    onTestFinished(() => isWorker.mockRestore());
    await expect(listen(address)).rejects.toThrow(/only outside the workers of node:cluster.* 22\.17/);
    isWorker.mockRestore();
    await listen(address);
  });

  it("and koffi is missing, server and client say which versions work and what to set", {
    tags: "slow",
  }, () => {
    const program = `import net from "node:net";
      import Module from "node:module";
      import * as ipc from "${new URL("../dist/index.js", import.meta.url)}";
      (${refuseNames})(net, "EINVAL");
      Module._resolveFilename = (name) => { throw new Error("no " + name + "\\nRequire stack"); };
      const options = { service: "cpg", address: ipc.serviceAddress("cpg"), handler: {} };
      for (const open of [ipc.listenStream, ipc.connectStream])
        await open(options).catch((error) => console.log(error.message));`;
    const output = execFileSync(process.execPath, ["--input-type=module", "--eval", program], {
      encoding: "utf8",
    });
    const advice = /can open @cpg only with .* not usable \(no koffi\)\. .* 22\.17 .*system\.ipc_socket_dir/;
    const [server, client] = output.split("\n");
    expect(server).toMatch(advice);
    expect(client).toMatch(advice);
    expect(client).toContain("CS_ERR_NOT_SUPPORTED");
  });
});

it("an unexpected error does not mean that an address is in use", async () => {
  refuse("EMFILE");
  await expect(isAddressServed(serviceAddress(randomUUID()))).rejects.toMatchObject({ code: "EMFILE" });
});

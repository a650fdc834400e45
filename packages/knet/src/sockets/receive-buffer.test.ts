import { createSocket } from "node:dgram";
import { once } from "node:events";
import { expect, it, onTestFinished, vi } from "vitest";
import { setReceiveBuffer } from "./receive-buffer.ts";

it.each([
  ["changes the size in Node", {}, true],
  ["keeps the default size in Deno", { deno: "2.9.6" }, false],
])("setReceiveBuffer %s", async (_title, versions, changes) => {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const runtime = vi.spyOn(process, "versions", "get").mockReturnValue({ ...process.versions, ...versions });
  onTestFinished(() => {
    runtime.mockRestore();
    socket.close();
  });
  const before = socket.getRecvBufferSize();
  setReceiveBuffer(socket, 12_345);
  expect(socket.getRecvBufferSize() !== before).toBe(changes);
});

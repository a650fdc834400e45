import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { describe, expect, it } from "vitest";
import { Browsers } from "./browsers.ts";

describe("connected browsers", () => {
  it("receive broadcasts, and are disconnected if they stop reading", async () => {
    const browsers = new Browsers();
    const server = createServer((_, response) => browsers.add(response, "first")).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const reader = await fetch(`http://127.0.0.1:${port}`);
    const stalled = connect(port, "127.0.0.1").pause();
    stalled.write("GET / HTTP/1.1\r\nhost: localhost\r\n\r\n");
    await once(server, "request");
    await new Promise((resolve) => setImmediate(resolve));
    expect(browsers.count).toBe(2);

    const update = "x".repeat(100_000);
    let reported = 0;
    let read = 0;
    const body = reader.body!.getReader();
    while (browsers.count === 2) {
      browsers.broadcast(update);
      reported++;
      for (; read < reported * update.length;) read += (await body.read()).value!.length;
    }
    // The kernel's socket buffers hold data in addition to our limit.
    expect(reported).toBeLessThan(200);
    browsers.broadcast(update);
    for (; read < (reported + 1) * update.length;) read += (await body.read()).value!.length;
    expect(browsers.count).toBe(1);
    browsers.close();
    stalled.destroy();
    server.close();
  });
});

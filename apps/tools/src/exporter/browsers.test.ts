import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { describe, expect, it } from "vitest";
import { Browsers } from "./browsers.ts";

describe("browsers that watch", () => {
  it("get what all are told, and are cut off when they do not read", async () => {
    const browsers = new Browsers();
    const server = createServer((_, response) => browsers.add(response, "first")).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const reader = await fetch(`http://127.0.0.1:${port}`);
    const deaf = connect(port, "127.0.0.1").pause();
    deaf.write("GET / HTTP/1.1\r\nhost: localhost\r\n\r\n");
    await once(server, "request");
    await new Promise((resolve) => setImmediate(resolve));
    expect(browsers.count).toBe(2);

    const news = "x".repeat(100_000);
    let told = 0;
    let read = 0;
    const body = reader.body!.getReader();
    while (browsers.count === 2) {
      browsers.tell(news);
      told++;
      for (; read < told * news.length; ) read += (await body.read()).value!.length;
    }
    // The kernel's socket buffers hold data in addition to our limit.
    expect(told).toBeLessThan(200);
    browsers.tell(news);
    for (; read < (told + 1) * news.length; ) read += (await body.read()).value!.length;
    expect(browsers.count).toBe(1);
    browsers.close();
    deaf.destroy();
    server.close();
  });
});

import { expect, it } from "vitest";
import { readFiles, readRequest } from "./join-messages.ts";

it("takes only the known fields of a request, and refuses one with a wrong or missing field", () => {
  const request = { name: "node4", addresses: ["192.0.2.4", "fd00::4"], hostName: "host", keyDigest: null };
  expect(readRequest({ type: "request", ...request, other: 1 })).toEqual(request);
  expect(readRequest(null)).toBeNull();
  for (const wrong of [
    { type: "files" },
    { name: "a\n}" },
    { addresses: "192.0.2.4" },
    { addresses: ["host"] },
    { addresses: ["fe80::4%eth0"] },
    { hostName: 4 },
    { keyDigest: undefined },
  ])
    expect(readRequest({ type: "request", ...request, ...wrong }), JSON.stringify(wrong)).toBeNull();
});

it("refuses files without a configuration, or without a key of a usable length", () => {
  const key = Buffer.alloc(256, 1);
  const files = { type: "files", configuration: "totem {}", key: key.toString("base64") };
  expect(readFiles(files)).toEqual({ configuration: "totem {}", key });
  for (const wrong of [{ type: "request" }, { configuration: null }, { key: 1 }, { key: "AAAA" }])
    expect(readFiles({ ...files, ...wrong }), JSON.stringify(wrong)).toBeNull();
});

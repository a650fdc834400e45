import { expect, it } from "vitest";
import { ConfigMap } from "../config-map.ts";
import type { Configuration } from "../evaluation/configuration.ts";
import { unencryptedRing } from "./unencrypted-ring.ts";

function riskOf(crypto: Record<string, string>, localAddress = "192.0.2.1") {
  const cmap = new ConfigMap();
  for (const [part, name] of Object.entries(crypto)) cmap.setString(`totem.crypto_${part}`, name);
  return unencryptedRing({
    links: [{ localAddress } as Configuration["links"][number]],
    transport: "knet",
    cmap,
  });
}

it("says that a file without a cipher trusts the network, and how C Corosync 3.2 reads it", () => {
  expect(riskOf({})).toMatchObject({
    text: expect.stringContaining(
      "trusts its whole network: any host that reaches its ports can read, forge and",
    ),
    reason: expect.stringContaining("C Corosync 3.2 reads this file as encrypted"),
  });
});

it.each([
  [{}, "reads this file as encrypted"],
  [{ hash: "sha256" }, "reads this file as encrypted"],
  [{ hash: "none" }, "refuses this file"],
  [{ cipher: "none", hash: "sha256" }, "refuses this file"],
])("says of %j that C Corosync 3.2 %s, and names the build option", (crypto, verdict) => {
  expect(riskOf(crypto)?.reason).toMatch(
    new RegExp(`C Corosync 3\\.2 ${verdict}.*unless it is built with --enable-unencrypted\\.$`),
  );
});

it("says what a hash alone leaves open", () => {
  expect(riskOf({ hash: "sha256" })).toMatchObject({
    key: "totem.crypto_hash",
    text: expect.stringContaining("can read and replay"),
  });
});

it("says nothing with a cipher, or on loopback", () => {
  expect([riskOf({ cipher: "aes256", hash: "sha256" }), riskOf({}, "127.0.0.1")]).toEqual([null, null]);
});

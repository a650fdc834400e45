import { expect, it } from "vitest";
import { totemConfig } from "../ring/totem-config.ts";
import { nextPeers, udpOptions } from "./udp-options.ts";

it.each([{}, { bindAddress: "fe80::1%lan" }])("drops the zones of IPv6 addresses, with %j", (settings) => {
  const members = [1, 2].map((nodeId) => ({ nodeId, addresses: [`fe80::${nodeId}%lan`] }));
  const input = { nodeId: 1, members, config: totemConfig(2), log: () => {} };
  const options = udpOptions({ port: 5405, ...settings }, input);
  const peers = [{ address: "fe80::1" }, { address: "fe80::2" }];
  expect(options).toMatchObject({ bindAddress: "fe80::1", peers });
  expect(nextPeers(options, members)).toMatchObject(peers);
});

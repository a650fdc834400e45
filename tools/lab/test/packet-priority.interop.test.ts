import { expect, it } from "vitest";
import { withCluster } from "./interop-cluster.ts";

// The kernel derives a lower priority than 6 from each of these code points.
it.each([
  { transport: "knet", family: "ipv4", setting: "0", dscp: 4 },
  { transport: "knet", family: "ipv6", setting: "af41", dscp: 34 },
  { transport: "udpu", family: "ipv4", setting: "ef", dscp: 46 },
  { transport: "udp", family: "ipv4", setting: "cs6", dscp: 48 },
  { transport: "udp", family: "ipv6", setting: "0x0a", dscp: 10 },
] as const)(
  "all packets of $transport over $family with ip_dscp $setting have priority 6 and code point $dscp",
  ({ transport, family, setting, dscp }) =>
    withCluster(["ts", "ts"], { transport, family, totem: { ip_dscp: setting } }, async (cluster) => {
      const host = cluster.lab.host(1);
      const header = family === "ipv4" ? "ip" : "ip6";
      host.writeEtc(
        "count.nft",
        `table inet marks {
          chain output {
            type filter hook output priority 0
            udp dport 5405 meta priority 0:6 ${header} dscp ${dscp} counter accept
            udp dport 5405 counter
          }
        }\n`,
      );
      await host.run(["nft", "-f", "/etc/corosync/count.nft"]);
      await cluster.startAll();
      const rules = await host.run(["nft", "list", "table", "inet", "marks"]);
      const [marked, unmarked] = [...rules.matchAll(/packets (\d+)/g)].map((match) => Number(match[1]));
      expect(unmarked).toBe(0);
      expect(marked).toBeGreaterThan(0);
    }),
);

import { expect, it } from "vitest";
import { withCluster } from "./interop-cluster.ts";
import { cmapctl } from "./map-keys.ts";
import { WITHOUT_KOFFI } from "./node-tools.ts";

const crypto = { cipher: "aes256", hash: "sha256" };

it.each([
  ["knet", { transport: "knet", crypto }, []],
  ["knet without koffi", { transport: "knet" }, WITHOUT_KOFFI],
  ["udpu", { transport: "udpu" }, []],
  ["encrypted udpu", { transport: "udpu", crypto }, []],
  ["udp", { transport: "udp" }, []],
] as const)(
  "a host whose firewall refuses its own packets blames no peer: %s",
  { timeout: 60_000 },
  (_title, config, nodeArgs) =>
    withCluster(["ts", "ts"], { ...config, tokenTimeoutMs: 1000 }, async (cluster) => {
      const host = cluster.lab.host(1);
      const node = host.start("ts", { nodeArgs });
      cluster.start(2);
      await cluster.waitForRing([1, 2]);
      await host.run(["iptables", "-w", "-A", "OUTPUT", "-p", "udp", "-j", "DROP"]);
      await node.waitForLog(/This host refuses to send to node 2: Operation not permitted|is open there/);
      await cluster.waitForRing([1]);
      expect(node.log.text).not.toContain("is open there");
      if (config.transport !== "knet") return;
      const statistics = await cmapctl(host, "ts", "-m", "stats", "stats.knet.node2.");
      for (const kind of ["data", "ping", "pong", "total"])
        expect(statistics).toMatch(new RegExp(`tx_${kind}_errors .* = [1-9]`));
    }),
);

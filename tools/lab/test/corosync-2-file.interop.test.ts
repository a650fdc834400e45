import { describe, expect, it } from "vitest";
import { expectExchange } from "./delivery-check.ts";
import { type InteropCluster, withCluster } from "./interop-cluster.ts";

const OURS = ["ts", "ts", "ts"] as const;
const COUNT = 200;

/** Writes a Corosync 2.3.5 configuration to every host, with the lines that `totem` returns for it. */
function writeFiles({ lab, numbers }: InteropCluster, totem: (node: number) => string): void {
  lab.writeConfig();
  for (const number of numbers) {
    lab.host(number).writeEtc(
      "corosync.conf",
      `compatibility: none
totem {
  version: 2
  token: 1000
  rrp_mode: none
${totem(number)}
}
logging {
  to_syslog: no
  to_stderr: yes
}
system {
  sched_rr: no
}
`,
    );
  }
}

/** Takes the cluster through start, traffic, a crash and a restart. */
async function exercise(cluster: InteropCluster, ids: readonly number[]): Promise<void> {
  const ring = (numbers: readonly number[]) =>
    Promise.all(
      numbers.map((number) => cluster.node(number).waitForMembers(numbers.map((other) => ids[other - 1]!))),
    );
  for (const number of cluster.numbers) cluster.start(number);
  await ring(cluster.numbers);
  const clients = await cluster.joinAll();
  await expectExchange(clients, COUNT);
  await cluster.node(2).kill("SIGKILL");
  await ring([1, 3]);
  cluster.start(2);
  await ring(cluster.numbers);
}

/** The node id that an address stands for. */
function automaticId(address: string): number {
  return address.split(".").reduce((id, octet) => id * 256 + Number(octet), 0);
}

describe("a configuration of Corosync 2.3.5 without nodelist", () => {
  it("makes an encrypted cluster by multicast, its nodes named after their addresses", () =>
    withCluster(OURS, {}, async (cluster) => {
      const { identity } = cluster.lab;
      writeFiles(
        cluster,
        () => `
  secauth: on
  interface {
    ringnumber: 0
    bindnetaddr: ${identity.address(0)}
    mcastaddr: 239.255.1.1
    mcastport: 5405
    ttl: 1
  }`,
      );
      await exercise(
        cluster,
        cluster.numbers.map((number) => automaticId(identity.address(number))),
      );
      const log = cluster.node(1).log.lines.join("\n");
      expect(log).toContain("The file has no nodelist and is read as Corosync 2 reads it.");
      expect(log).toMatch(/totem\.rrp_mode .*corosync\.conf:5/);
    }));

  it("makes a cluster of its member sections, with node ids that only each node itself knows", () =>
    withCluster(OURS, {}, async (cluster) => {
      const members = cluster.numbers.map(
        (number) => `    member {\n      memberaddr: ${cluster.lab.identity.address(number)}\n    }`,
      );
      writeFiles(
        cluster,
        (number) => `
  transport: udpu
  secauth: off
  nodeid: ${number * 10}
  interface {
    ringnumber: 0
    bindnetaddr: ${cluster.lab.identity.address(0)}
    mcastport: 5405
${members.join("\n")}
  }`,
      );
      await exercise(cluster, [10, 20, 30]);
    }));
});

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import type { Lab } from "../src/index.ts";
import { untilLinks } from "./cfgtool.ts";
import { withCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

/** The input from which a setup tool writes the configuration of two nodes. */
interface Cluster {
  readonly names: readonly string[];
  /** The addresses by node and link. */
  readonly addresses: readonly (readonly string[])[];
}

/** A block for each node, with lines of its own between `nodeid` and the end. */
function nodes({ names }: Cluster, indent: string, lines: (index: number) => readonly string[]): string {
  return names
    .map((name, index) => {
      const own = [`name: ${name}`, `nodeid: ${index + 1}`, ...lines(index)];
      return `${indent}node {\n${own.map((line) => `${indent}${indent}${line}\n`).join("")}${indent}}\n`;
    })
    .join("\n");
}

/** The file of Debian's package, with the nodes that its comments ask for. */
const debian = (cluster: Cluster) => `# Please read the corosync.conf.5 manual page
totem {
	version: 2

	# Corosync itself works without a cluster name, but DLM needs one.
	cluster_name: debian

	# crypto_cipher and crypto_hash: Used for mutual node authentication.
	crypto_cipher: none
	crypto_hash: none
}

logging {
	fileline: off
	to_stderr: yes
	to_logfile: yes
	logfile: /var/log/corosync/corosync.log
	to_syslog: yes
	debug: off
	logger_subsys {
		subsys: QUORUM
		debug: off
	}
}

quorum {
	provider: corosync_votequorum
}

nodelist {
${nodes(cluster, "\t", (index) => [`ring0_addr: ${cluster.addresses[index]![0]}`])}}
`;

/** The file of `pcs cluster setup`. It has names instead of addresses, so every host must resolve them. */
const pcs = (cluster: Cluster) => `totem {
    version: 2
    cluster_name: hacluster
    transport: knet
    crypto_cipher: aes256
    crypto_hash: sha256
    cluster_uuid: 3f0b1a6a5d6c4e0f9d5a7b1c2e3f4a5b
}

nodelist {
${nodes(cluster, "    ", (index) => [`ring0_addr: ${cluster.names[index]}`])}}

quorum {
    provider: corosync_votequorum
    two_node: 1
}

logging {
    to_logfile: yes
    logfile: /var/log/corosync/corosync.log
    to_syslog: yes
    timestamp: on
}
`;

/** `crm cluster init`. */
const crmsh = (cluster: Cluster) => `# Please read the corosync.conf.5 manual page
totem {
	version: 2
	cluster_name: hacluster
	clear_node_high_bit: yes
	token: 5000
	join: 60
	max_messages: 20
	token_retransmits_before_loss_const: 10
	crypto_hash: sha1
	crypto_cipher: aes256
	transport: knet
	interface {
		linknumber: 0
		mcastport: 5405
	}
}

logging {
	fileline: off
	to_stderr: no
	to_logfile: no
	logfile: /var/log/corosync/corosync.log
	to_syslog: yes
	debug: off
	timestamp: on
	logger_subsys {
		subsys: QUORUM
		debug: off
	}
}

quorum {
	provider: corosync_votequorum
	expected_votes: 2
	two_node: 1
}

nodelist {
${nodes(cluster, "\t", (index) => [`ring0_addr: ${cluster.addresses[index]![0]}`])}}
`;

/** `pvecm create` and `pvecm add` with two links. */
const proxmox = (cluster: Cluster) => `logging {
  debug: off
  to_syslog: yes
}

nodelist {
${nodes(cluster, "  ", (index) => [
  "quorum_votes: 1",
  ...cluster.addresses[index]!.map((address, link) => `ring${link}_addr: ${address}`),
])}}

quorum {
  provider: corosync_votequorum
}

totem {
  cluster_name: pve
  config_version: 2
  interface {
    linknumber: 0
  }
  interface {
    linknumber: 1
  }
  ip_version: ipv4-6
  link_mode: passive
  secauth: on
  version: 2
}
`;

const FILES: readonly (readonly [string, number, (cluster: Cluster) => string])[] = [
  ["Debian's package", 1, debian],
  ["pcs", 1, pcs],
  ["crmsh", 1, crmsh],
  ["Proxmox", 2, proxmox],
];

const QUORATE = /Nodes: +2\n.*Quorate: +Yes/s;

/** Lets the hosts resolve each other's names. */
async function writeNames(lab: Lab, names: readonly string[]): Promise<void> {
  const lines = lab.hosts.map((host, index) => `${host.address} ${names[index]}\n`);
  for (const host of lab.hosts) {
    const file = join(host.directory, "hosts");
    writeFileSync(file, `127.0.0.1 localhost\n${lines.join("")}`);
    await host.run(["mount", "--bind", file, "/etc/hosts"]);
  }
}

describe.concurrent("a file as administrators have it starts both daemons in one ring", () => {
  it.each(FILES)("of %s", (_writer, links, write) =>
    withCluster(["ts", "c"], {}, async (cluster) => {
      const { lab } = cluster;
      const names = ["alpha", "beta"];
      const addresses = lab.hosts.map(({ number }) =>
        Array.from({ length: links }, (_, link) => lab.identity.linkAddress(number, link)),
      );
      if (links > 1) await lab.addLink(1);
      await writeNames(lab, names);
      // This writes the key. The configuration file is replaced below.
      lab.writeConfig();
      for (const host of lab.hosts) host.writeEtc("corosync.conf", write({ names, addresses }));
      for (const number of cluster.numbers) cluster.start(number);
      await untilLinks(cluster, 1, Array(links).fill("n3").join(" "));
      for (const number of cluster.numbers) {
        const votes = [...toolCommand("c", "corosync-quorumtool"), "-s"];
        const check = async () => expect(await lab.host(number).run(votes)).toMatch(QUORATE);
        await waitFor(check);
      }
    }),
  );
});

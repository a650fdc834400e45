import { hostname } from "node:os";
import type { ConfigOptions } from "../corosync-conf.ts";
import type { FaultCluster } from "./fault-cluster.ts";
import type { Fault } from "./run-faults.ts";

const NOBODY = 65_534;
const PRIVATE_ADDRESS = "198.51.100.2";

/** A fault in the configuration file of a node whose daemon is not running. */
function inFile(
  title: string,
  pattern: RegExp,
  change: (text: string, cluster: FaultCluster) => string,
): Fault {
  return {
    title,
    cluster: "files",
    expected: { 3: "file-error" },
    pattern,
    inject: async (cluster) => cluster.edit(3, (text) => change(text, cluster)),
    heal: async (cluster) => cluster.writeConfig({}, [3]),
  };
}

/** A fault caused by firewall rules on node 3, which usually isolate it. */
function firewall(
  title: string,
  cluster: Fault["cluster"],
  expected: Fault["expected"],
  rules: readonly string[],
  remaining: readonly number[] | null = [1, 2],
): Fault {
  return {
    title,
    cluster,
    expected,
    ...(remaining !== null && { remaining }),
    inject: async ({ lab }) => {
      for (const rule of rules) await lab.host(3).run(["iptables", "-w", ...rule.split(" ")]);
    },
    heal: async (cluster) => {
      // C nodes do not always merge again by themselves, so an isolated one starts afresh.
      const restarts = cluster.kind === "c" && remaining !== null;
      if (restarts) await cluster.lab.node(3).kill();
      await cluster.run(3, "sh", "-c", "iptables -P INPUT ACCEPT; iptables -P OUTPUT ACCEPT; iptables -F");
      if (restarts) cluster.start(3);
    },
  };
}

/** Node 3 is started with settings that the others do not have. */
function otherSettings(
  title: string,
  expected: Fault["expected"],
  config: ConfigOptions,
  edit?: (text: string) => string,
): Fault {
  return {
    title,
    cluster: "knet",
    expected,
    remaining: [1, 2],
    inject: async (cluster) => {
      await cluster.restart(3, config, edit);
      await cluster.lab.node(3).waitForLog(/A new membership/);
    },
    heal: (cluster) => cluster.restart(3),
  };
}

/** Node 3 is started with settings that the others do not have, and joins them all the same. */
function joinsWith(title: string, cause: string, config: ConfigOptions): Fault {
  return {
    title,
    cluster: "knet",
    expected: { 1: cause, 3: cause },
    remaining: [1, 2, 3],
    inject: (cluster) => cluster.restart(3, config),
    heal: (cluster) => cluster.restart(3),
  };
}

/** A fault in which all running nodes reload an unsuitable configuration. */
function reloaded(title: string, expected: Fault["expected"], config: ConfigOptions): Fault {
  return {
    title,
    cluster: "knet",
    expected,
    inject: (cluster) => cluster.reload(config),
    heal: (cluster) => cluster.reload(),
  };
}

/** The file of node 3 is changed while its daemon goes on with the old one. */
function changedFile(
  title: string,
  expected: Fault["expected"],
  change: (text: string) => string,
  pattern?: RegExp,
): Fault {
  return {
    title,
    cluster: "knet",
    expected,
    ...(pattern !== undefined && { pattern }),
    inject: async (cluster) => cluster.edit(3, change),
    heal: async (cluster) => cluster.writeConfig({}, [3]),
  };
}

const VOTES = { provider: "corosync_votequorum" };

/** The faults, each with the cause that the doctor should name first. */
export const FAULTS: readonly Fault[] = [
  inFile("A brace is missing in corosync.conf", /brace/i, (text) => text.replace(/\}\s*$/, "")),
  inFile("Two nodes have the same nodeid", /Two nodes have nodeid/, (text) =>
    text.replace("nodeid: 2", "nodeid: 1"),
  ),
  inFile("A host name does not resolve", /Cannot resolve node address/, (text) =>
    text.replace(/ring0_addr: \S+\.2\n/, "ring0_addr: no-such-host.invalid\n"),
  ),
  inFile("This machine is not in the nodelist", /This host is not in the nodelist/, (text) =>
    text.replace(/ring0_addr: (\S+)\.3\n/, "ring0_addr: $1.33\n"),
  ),
  inFile("IPv4 and IPv6 addresses on one link", /mixes IPv4 and IPv6/, (text) =>
    text.replace(/ring0_addr: \S+\.2\n/, "ring0_addr: fd00::2\n"),
  ),
  inFile("A cipher without a hash", /needs a hash/, (text) =>
    text.replace("crypto_hash: sha256", "crypto_hash: none"),
  ),
  inFile("An unknown transport", /transport/i, (text) => text.replace("transport: knet", "transport: kmet")),
  inFile("A node without nodeid", /nodeid/, (text) => text.replace("    nodeid: 2\n", "")),
  {
    title: "The key file is missing",
    cluster: "files",
    expected: { 3: "file-error" },
    pattern: /authkey/,
    inject: ({ lab }) => lab.host(3).run(["rm", "/etc/corosync/authkey"]),
    heal: async (cluster) => cluster.writeConfig({}, [3]),
  },
  {
    title: "The node's own name resolves to 127.0.1.1",
    cluster: "files",
    expected: { 3: "loopback-address" },
    inject: async (cluster) => {
      // Debian writes such a line for the name that a machine was installed with.
      const name = hostname();
      cluster.edit(3, (text) => text.replace(/ring0_addr: \S+\.3\n/, `ring0_addr: ${name}\n`));
      cluster.lab.host(3).writeEtc("hosts", `127.0.0.1 localhost\n127.0.1.1 ${name}\n`);
      await cluster.run(3, "mount", "--bind", "/etc/corosync/hosts", "/etc/hosts");
    },
    heal: async (cluster) => {
      await cluster.run(3, "umount", "/etc/hosts");
      cluster.writeConfig({}, [3]);
    },
  },
  {
    title: "The daemon was never started",
    cluster: "files",
    expected: { 3: "daemon-absent" },
    inject: async () => undefined,
    heal: async () => undefined,
  },

  firewall("A firewall drops incoming packets", "knet", { 1: "one-way-link", 3: "local-packet-drop" }, [
    "-A INPUT -p udp -j DROP",
  ]),
  firewall("A firewall has a default-deny policy", "knet", { 1: "one-way-link", 3: "local-packet-drop" }, [
    "-A INPUT -i lo -j ACCEPT",
    "-A INPUT -p tcp --dport 22 -j ACCEPT",
    "-P INPUT DROP",
  ]),
  firewall("A firewall drops outgoing packets", "knet", { 1: "unknown", 3: "local-packet-drop" }, [
    "-A OUTPUT -p udp -j DROP",
  ]),
  firewall("A firewall drops packets in both directions", "knet", { 1: "unknown", 3: "local-packet-drop" }, [
    "-A OUTPUT -p udp -j DROP",
    "-A INPUT -p udp -j DROP",
  ]),
  {
    title: "A firewall drops the packets of one of two links",
    cluster: "knet",
    expected: { 1: "one-way-link", 3: "local-packet-drop" },
    inject: async (cluster) => {
      await cluster.run(3, ..."iptables -w -A INPUT -p udp --dport 5406 -j DROP".split(" "));
      // The ring stays intact, so the fault has taken effect when the link is down.
      await cluster.waitForLinks(3, (status) => status.includes("disconnected"));
    },
    heal: (cluster) => cluster.run(3, "iptables", "-w", "-F"),
  },
  firewall(
    "Large packets do not arrive",
    "knet",
    { 1: "large-packets" },
    ["-A INPUT -m length --length 1300:65535 -j DROP"],
    null,
  ),
  {
    title: "Half of the packets are lost",
    cluster: "knet",
    expected: { 1: "packet-loss" },
    // A ring of C nodes falls apart at random moments under such a loss, and in the next seconds only that can be seen.
    needsOurDaemon: true,
    inject: ({ lab }) => lab.loss(3, 0.5),
    heal: ({ lab }) => lab.heal(),
  },
  {
    title: "The network between the nodes is cut",
    cluster: "knet",
    expected: { 1: "unknown", 3: "unknown" },
    remaining: [1, 2],
    inject: ({ lab }) => lab.cut([1, 2], [3]),
    heal: ({ lab }) => lab.heal(),
  },
  {
    title: "The interface is down",
    cluster: "knet",
    expected: { 1: "unknown", 3: "interface-down" },
    remaining: [1, 2],
    inject: ({ lab }) => lab.host(3).setLink("down"),
    heal: ({ lab }) => lab.host(3).setLink("up"),
  },
  {
    title: "The cable is out",
    cluster: "knet",
    expected: { 1: "unknown", 3: "no-carrier" },
    remaining: [1, 2],
    inject: ({ lab }) => lab.host(3).setCarrier("off"),
    heal: ({ lab }) => lab.host(3).setCarrier("on"),
  },
  {
    title: "A VPN client takes the route to the other nodes",
    cluster: "knet",
    expected: { 3: "wrong-route" },
    pattern: /are routed through vpn0/,
    remaining: [1, 2],
    inject: (cluster) =>
      cluster.run(
        3,
        "sh",
        "-ec",
        `
        ip link add vpn0 type veth peer name void; ip link set void up; ip link set vpn0 arp off up
        ip route add 10.0.0.0/8 dev vpn0 table 52; ip rule add table 52`,
      ),
    heal: (cluster) => cluster.run(3, "sh", "-ec", "ip rule del table 52; ip link del vpn0"),
  },
  {
    title: "The daemon was killed",
    cluster: "knet",
    expected: { 1: "peer-daemon-absent", 3: "daemon-absent" },
    remaining: [1, 2],
    inject: ({ lab }) => lab.node(3).kill(),
    heal: async (cluster) => cluster.start(3),
  },
  {
    title: "A node was shut down cleanly",
    cluster: "knet",
    expected: { 1: "clean-shutdown" },
    remaining: [1, 2],
    inject: ({ lab }) => lab.node(3).stop(),
    heal: async (cluster) => cluster.start(3),
  },
  {
    title: "The daemon's process is stopped",
    cluster: "knet",
    expected: { 1: "unknown", 3: "daemon-stopped" },
    remaining: [1, 2],
    inject: async ({ lab }) => process.kill(lab.node(3).pid, "SIGSTOP"),
    heal: async ({ lab }) => process.kill(lab.node(3).pid, "SIGCONT"),
  },
  {
    title: "A different key on one node",
    cluster: "knet",
    expected: { 1: "key-mismatch", 3: "key-mismatch" },
    remaining: [1, 2],
    inject: async (cluster) => {
      await cluster.lab.node(3).stop();
      cluster.otherKey(3);
      cluster.start(3);
      await cluster.lab.node(3).waitForLog(/A new membership/);
    },
    heal: (cluster) => cluster.restart(3),
  },
  otherSettings(
    "A different cipher on one node",
    { 1: "crypto-mismatch", 3: "crypto-mismatch" },
    { crypto: { cipher: "aes128", hash: "sha256" } },
  ),
  otherSettings(
    "A different hash on one node",
    { 1: "crypto-mismatch", 3: "crypto-mismatch" },
    { crypto: { cipher: "aes256", hash: "sha1" } },
  ),
  otherSettings(
    "One node does not encrypt",
    { 1: "crypto-mismatch", 3: "crypto-mismatch" },
    { crypto: { cipher: "none", hash: "none" } },
  ),
  otherSettings(
    "A different transport on one node",
    // Encrypted packets do not show their transport.
    { 1: "transport-mismatch", 3: "crypto-mismatch" },
    { transport: "udpu", links: 1, crypto: { cipher: "none", hash: "none" } },
  ),
  otherSettings("A different port on one node", { 1: "port-mismatch", 3: "port-mismatch" }, {}, (text) =>
    text.replace(
      "totem {\n",
      "totem {\n  interface {\n    linknumber: 0\n    mcastport: 5505\n  }\n  interface {\n    linknumber: 1\n    mcastport: 5506\n  }\n",
    ),
  ),
  otherSettings(
    "The nodelist of one node has wrong addresses for the others",
    { 1: "unknown", 3: "address-mismatch" },
    {},
    (text) => text.replace(/(ring[01]_addr: \S+\.)([12])\n/g, "$110$2\n"),
  ),
  otherSettings(
    "One node's nodeid differs from the others' nodelists",
    { 1: "node-id-mismatch", 3: "one-way-link" },
    {},
    (text) => text.replace("nodeid: 3", "nodeid: 4"),
  ),
  {
    ...joinsWith("A different cluster name on one node", "cluster-name-mismatch", {
      totem: { cluster_name: "bank" },
    }),
    pattern: /"bank"/,
    needsOurDaemon: true,
  },
  otherSettings(
    "The two links are swapped on one node",
    { 1: "link-mismatch", 3: "link-mismatch" },
    {},
    (text) => text.replace(/ring([01])_addr/g, (_, link) => `ring${1 - Number(link)}_addr`),
  ),
  {
    ...joinsWith("A different token timeout on one node", "settings-mismatch", { tokenTimeoutMs: 1200 }),
    pattern: /totem\.token is/,
    needsOurDaemon: true,
  },
  joinsWith("A different config_version on one node", "config-version-mismatch", {
    totem: { config_version: 2 },
  }),
  {
    title: "A new node is only in its own nodelist",
    cluster: "knet",
    expected: { 1: "unlisted-node", 3: "unknown" },
    inject: async (cluster) => {
      await cluster.lab.node(3).stop();
      await cluster.waitForRing([1, 2]);
      await cluster.reload({ hosts: [1, 2] }, [1, 2]);
      cluster.start(3);
      await cluster.lab.node(3).waitForLog(/A new membership/);
    },
    heal: (cluster) => cluster.reload(),
  },
  reloaded(
    "expected_votes exceeds the total votes",
    { 1: "too-many-expected-votes", 3: "too-many-expected-votes" },
    { quorum: { ...VOTES, expected_votes: 9 } },
  ),
  reloaded("No node has a vote", { 1: "too-many-expected-votes" }, { quorumVotes: [0, 0, 0] }),
  reloaded(
    "A quorum device is configured and does not run",
    { 1: "quorum-device", 3: "quorum-device" },
    { quorum: VOTES, quorumDevice: { model: "net", votes: 1 } },
  ),
  reloaded("two_node with three nodes", { 1: "two-node-with-more" }, { quorum: { ...VOTES, two_node: 1 } }),
  changedFile("The file has changed but was not reloaded", { 3: "not-loaded" }, (text) =>
    text.replace("token: 1000", "token: 2000"),
  ),
  changedFile("The port has changed in the file", { 3: "not-loaded" }, (text) =>
    text.replace("totem {\n", "totem {\n  interface {\n    linknumber: 0\n    mcastport: 5500\n  }\n"),
  ),
  changedFile("The running daemon's file is broken", { 3: "file-refused" }, (text) =>
    text.replace(/\}\s*$/, ""),
  ),
  changedFile(
    "A configuration key is misspelled",
    { 3: "file-setting" },
    (text) => text.replace("totem {\n", "totem {\n  tokn_retransmit: 200\n"),
    /tokn_retransmit/,
  ),
  changedFile(
    "A configuration key that Corosync 3 has removed",
    { 3: "file-setting" },
    (text) => text.replace("totem {\n", "totem {\n  rrp_problem_count_timeout: 2000\n"),
    /rrp_problem_count_timeout/,
  ),
  {
    title: "The key file is world-readable",
    cluster: "knet",
    expected: { 3: "key-file" },
    inject: ({ lab }) => lab.host(3).run(["chmod", "644", "/etc/corosync/authkey"]),
    heal: ({ lab }) => lab.host(3).run(["chmod", "400", "/etc/corosync/authkey"]),
  },
  {
    title: "The user may not connect to the daemon",
    cluster: "knet",
    expected: { 3: "access-refused" },
    userId: NOBODY,
    inject: async () => undefined,
    heal: async () => undefined,
  },
  {
    title: "The file system of the state directory is full",
    cluster: "knet",
    expected: { 3: "state-directory" },
    inject: ({ lab }) =>
      lab
        .host(3)
        .run([
          "sh",
          "-c",
          "mount -t tmpfs -o size=16k lab /var/lib/corosync; cat /dev/zero >/var/lib/corosync/full; true",
        ]),
    heal: ({ lab }) => lab.host(3).run(["umount", "/var/lib/corosync"]),
  },
  {
    title: "A token timeout that is too short for the number of nodes",
    cluster: "knet",
    expected: { 1: "token-short" },
    inject: (cluster) => cluster.reload({ tokenTimeoutMs: 250 }),
    // At a reload C derives the ping timers from the token timeout that it had before, and its links would then flap.
    heal: async (cluster) => {
      for (const number of cluster.numbers) await cluster.restart(number);
    },
  },

  {
    ...firewall("A firewall drops incoming packets, with udpu", "udpu", { 1: "one-way-link", 3: "unknown" }, [
      "-A INPUT -p udp -j DROP",
    ]),
    expectedWithC: { 1: "unknown", 3: "unknown" },
  },
  firewall(
    "Large packets do not arrive, with udpu",
    "udpu",
    { 1: "large-packets" },
    ["-A INPUT -m length --length 1300:65535 -j DROP"],
    null,
  ),
  {
    title: "The daemon was killed, with udpu",
    cluster: "udpu",
    expected: { 1: "peer-daemon-absent", 3: "daemon-absent" },
    remaining: [1, 2],
    inject: ({ lab }) => lab.node(3).kill(),
    heal: async (cluster) => cluster.start(3),
  },

  {
    title: "Two nodes without two_node",
    cluster: "pair",
    expected: { 1: "two-node-missing" },
    inject: (cluster) => cluster.reload({ quorum: VOTES }),
    heal: (cluster) => cluster.reload(),
  },
  {
    title: "One of two nodes was started alone, and waits for the other",
    cluster: "pair",
    expected: { 1: "wait-for-all" },
    remaining: [1],
    inject: async (cluster) => {
      await Promise.all([1, 2].map((number) => cluster.lab.node(number).stop()));
      cluster.start(1);
    },
    heal: async (cluster) => cluster.start(2),
  },
];

/** Clusters in which nothing is wrong. */
export const HEALTHY: readonly Fault[] = [
  ...(["knet", "udpu", "pair"] as const).map(
    (cluster): Fault => ({
      title: {
        knet: "Three nodes, knet with two links",
        udpu: "Three nodes, udpu",
        pair: "Two nodes with two_node",
      }[cluster],
      cluster,
      expected: { 1: "healthy", 2: "healthy" },
      inject: async () => undefined,
      heal: async () => undefined,
    }),
  ),
  firewall(
    "A firewall that lets the cluster through",
    "knet",
    { 1: "healthy", 3: "healthy" },
    ["-A INPUT -p udp --dport 5405:5406 -j ACCEPT", "-A INPUT -i lo -j ACCEPT", "-P INPUT DROP"],
    null,
  ),
  {
    title: "A node behind 1:1 NAT has its private address in its own file",
    cluster: "nat",
    expected: { 1: "healthy", 2: "healthy" },
    remaining: [1, 2, 3],
    inject: async (cluster) => {
      const { address } = cluster.lab.host(2);
      await cluster.lab.node(2).stop();
      await cluster.run(2, "ip", "address", "add", `${PRIVATE_ADDRESS}/32`, "dev", "lo");
      for (const rule of [
        `PREROUTING -p udp -d ${address} -j DNAT --to ${PRIVATE_ADDRESS}`,
        `POSTROUTING -s ${PRIVATE_ADDRESS} -j SNAT --to ${address}`,
      ])
        await cluster.run(2, ...`iptables -w -t nat -A ${rule}`.split(" "));
      cluster.edit(2, (text) => text.replace(`ring0_addr: ${address}\n`, `ring0_addr: ${PRIVATE_ADDRESS}\n`));
      cluster.start(2);
    },
    // Nothing else uses this cluster.
    heal: async () => undefined,
  },
];

import { describe, expect, it } from "vitest";
import { address } from "../../test/ip-literal.ts";
import { EXIT_CODES } from "../config-error.ts";
import { parseConfiguration } from "../parser/parse-configuration.ts";
import type { Configuration } from "./configuration.ts";
import type { ConfigEnvironment } from "./environment.ts";
import { evaluate } from "./evaluate.ts";
import { MAX_MEMBERS } from "./totem/totem-draft.ts";

const environment: ConfigEnvironment = {
  hostName: "one.example",
  interfaces: [
    {
      interfaceName: "lo",
      address: address("127.0.0.1"),
      netmask: address("255.0.0.0"),
      loopback: true,
      hostName: null,
    },
  ],
  defaultKeyFile: "/keys/authkey",
  defaultStateDirectory: "/state",
  resolve: () => [],
  readKeyFile: () => ({ lengthBytes: 256 }),
  checkLogFile: () => null,
  checkDirectory: () => null,
};

function evaluated(text: string, changed: Partial<ConfigEnvironment> = {}) {
  const main = { path: "corosync.conf", content: new TextEncoder().encode(text) };
  const accounts = { userId: () => null, groupId: () => null };
  return evaluate(parseConfiguration({ main, uidgid: [] }, accounts), { ...environment, ...changed });
}

function accepted(text: string, changed?: Partial<ConfigEnvironment>): Configuration {
  const { configuration, error } = evaluated(text, changed);
  if (error !== null) throw error;
  return configuration;
}

const NODES = [1, 2, 3].map((n) => `node {\nring0_addr: 127.0.0.${n}\nname: n${n}\nnodeid: ${n}\n}\n`);
const NODELIST = `nodelist {\n${NODES.join("")}}\n`;

describe("evaluate", () => {
  it("resolves a loopback cluster, each node bound to its own address", () => {
    const text = `totem {\nversion: 2\ntransport: udpu\ncluster_name: trio\nconfig_version: 7\n}\n${NODELIST}`;
    const found = accepted(text, { hostName: "n2" });
    expect(found).toMatchObject({
      transport: "udpu",
      clusterName: "trio",
      configVersion: 7n,
      nodeId: 2,
      localNode: { position: 1, name: "n2" },
      bindAddress: "127.0.0.2",
      port: 5405,
      ipVersion: "ipv6-4",
      crypto: { cipher: "none", hash: "none", keySource: { from: "none" } },
      multicast: null,
      warnings: [],
    });
    expect(found.members).toEqual(
      [1, 2, 3].map((n) => ({
        nodeId: n,
        name: `n${n}`,
        hostName: null,
        address: `127.0.0.${n}`,
        family: "ipv4",
      })),
    );
    expect(found.totem).toMatchObject({
      tokenTimeoutMs: 3650,
      netMtuBytes: 1500,
    });
    expect(found.cmap.number("nodelist.local_node_pos", "u32")).toBe(1);
  });

  it("finds the local node by address", () => {
    const text = `totem {\nversion: 2\ntransport: udpu\n}\n${NODELIST}`;
    expect(accepted(text).nodeId).toBe(1);
  });

  it("has no bind address if no interface matches", () => {
    const text = `totem {\nversion: 2\ntransport: udpu\n}\n${NODELIST}`;
    const elsewhere = accepted(text.replaceAll("127.0.0.", "192.0.2."), { hostName: "n3.example" });
    expect(elsewhere).toMatchObject({ nodeId: 3, bindAddress: null, wantedBindAddress: "192.0.2.3" });
  });

  it("continues with the last node if the local one is not listed, as C does, and then fails", () => {
    const nowhere = `totem {\nversion: 2\n}\n${NODELIST.replaceAll("127.0.0.", "192.0.2.")}`;
    const found = evaluated(nowhere);
    expect(found.error?.message).toBe("parse error in config: This host is not in the nodelist");
    const nameless = evaluated(nowhere.replace("nodeid: 3\n", ""));
    expect(nameless.error?.message).toBe(
      "This node has no nodeid, which knet needs. Add one in the nodelist",
    );
  });

  it("derives a node id from the address", () => {
    const nodes = NODELIST.replaceAll(/nodeid: .\n/g, "");
    const text = `totem {\nversion: 2\ntransport: udp\ncluster_name: gold\nclear_node_high_bit: yes\n}\n${nodes}`;
    const found = accepted(text.replaceAll("127.0.0.", "198.51.100."), { hostName: "n1" });
    const addressAsNumber = Buffer.of(198, 51, 100, 1).readUInt32BE();
    const highBit = 2 ** 31;
    expect(found.nodeId).toBe(addressAsNumber - highBit);
  });

  it("derives the multicast address of udp from the cluster name", () => {
    const nodes = NODELIST.replaceAll(/nodeid: .\n/g, "");
    const text = `totem {\nversion: 2\ntransport: udp\ncluster_name: gold\nclear_node_high_bit: yes\n}\n${nodes}`;
    const found = accepted(text.replaceAll("127.0.0.", "198.51.100."), { hostName: "n1" });
    expect(found.multicast).toEqual({ address: "239.192.6.54", ttl: 1, broadcast: false });
  });

  it("gives udp an IPv6 group where its nodes have IPv6 addresses", () => {
    const six = NODELIST.replaceAll(/127\.0\.0\.(\d)/g, "fd00::$1");
    const totem = "version: 2\ntransport: udp\ncluster_name: gold\n";
    const group = accepted(`totem {\n${totem}ip_version: ipv6\n}\n${six}`, { hostName: "n1" });
    expect(group.multicast).toEqual({ address: "ff15::630", ttl: 1, broadcast: false });
  });

  it("uses the broadcast address in place of a group", () => {
    const totem = "version: 2\ntransport: udp\ncluster_name: gold\n";
    const everywhere = "interface {\nbindnetaddr: 127.0.0.0\nbroadcast: yes\nttl: 9\n}\n";
    const broadcast = accepted(`totem {\n${totem}${everywhere}}\n${NODELIST}`, { hostName: "n1" });
    expect(broadcast.multicast).toEqual({ address: "255.255.255.255", ttl: 9, broadcast: true });
  });

  it("uses the name of a node without an address as its address, as C does", () => {
    const node = "nodelist {\nnode {\nname: 127.0.0.1\n}\n}\n";
    const read = (bound: string) =>
      evaluated(`totem {\nversion: 2\ntransport: udpu\n${bound}}\n${node}`, { hostName: "127.0.0.1" });
    const without = "This node has no nodeid, which IPv6 needs. Add one";
    expect(read("").error?.message).toBe(without);
    expect(read("interface {\nbindnetaddr: 127.0.0.1\n}\n").error?.message).not.toBe(without);
  });

  it.each(["udpu", "udp"])("requires node ids with IPv6, %s", (transport) => {
    const six = NODELIST.replaceAll(/127\.0\.0\.(\d)/g, "fd00::$1").replaceAll(/nodeid: .\n/g, "");
    const text = `totem {\nversion: 2\ntransport: ${transport}\nip_version: ipv6\ncluster_name: gold\n}\n${six}`;
    expect(evaluated(text, { hostName: "n1" }).error?.message).toBe(
      "This node has no nodeid, which IPv6 needs. Add one",
    );
  });

  it.each([
    { lines: "secauth: on", cipher: "aes256", hash: "sha256" },
    { lines: "secauth: off", cipher: "none", hash: "none" },
    { lines: "secauth: on\ncrypto_cipher: 3des\ncrypto_hash: sha1", cipher: "3des", hash: "sha1" },
    { lines: "crypto_hash: md5", cipher: "none", hash: "md5" },
  ])("encrypts udpu as configured by $lines", ({ lines, cipher, hash }) => {
    const { crypto } = accepted(`totem {\nversion: 2\ntransport: udpu\n${lines}\n}\n${NODELIST}`);
    expect(crypto).toMatchObject({ cipher, hash });
    const needsKey = cipher !== "none" || hash !== "none";
    expect(crypto.keySource).toEqual(needsKey ? { from: "file", path: "/keys/authkey" } : { from: "none" });
  });

  it("keeps an inline key in the map only", () => {
    const keyLine = `key: ${"q".repeat(127)}`;
    const { crypto } = accepted(
      `totem {\nversion: 2\ntransport: udpu\nsecauth: on\n${keyLine}\n}\n${NODELIST}`,
    );
    expect(crypto.keySource).toEqual({ from: "configuration" });
    expect(JSON.stringify(crypto)).not.toContain("qqq");
  });

  it("accepts 3des only for udp and udpu, wherever the transport line is", () => {
    const knet = `totem {\nversion: 2\ncrypto_cipher: 3des\n}\n${NODELIST}`;
    expect(() => evaluated(knet)).toThrow(
      'parser error: corosync.conf:3: totem.crypto_cipher must be none, aes256, aes192 or aes128, but is "3des"',
    );
    const late = `totem {\nversion: 2\nsecauth: on\ncrypto_cipher: 3des\ntransport: udp\ncluster_name: x\n}\n`;
    expect(accepted(late + NODELIST).crypto.cipher).toBe("3des");
  });

  it.each(["aes256-ctr", "aes-128-cbc"])("refuses the cipher %s, and says that C 3.2 ignores it", (name) => {
    expect(() => evaluated(`totem {\nversion: 2\ncrypto_cipher: ${name}\n}\n${NODELIST}`)).toThrow(
      `"${name}". C Corosync 3.2 accepts this name if its libknet knows it, but ignores it`,
    );
  });

  it("reads the keys that C does not have", () => {
    const text = [
      "totem {\nversion: 2\ntransport: udpu\n}",
      "system {\nstate_dir: /elsewhere\nipc_socket_dir: /run/sockets\nipc_backlog_limit: 700\n}",
      "logging {\njson: yes\n}",
      NODELIST,
    ].join("\n");
    expect(accepted(text)).toMatchObject({
      system: { stateDirectory: "/elsewhere", ipcSocketDirectory: "/run/sockets", ipcBacklogMebibytes: 700 },
      logging: { json: true },
    });
  });

  it("returns the log settings and the warnings with an error", () => {
    const text = `totem {\nversion: 1\nnodeid: 9\n}\nlogging {\ntimestamp: off\n}\n${NODELIST}`;
    const found = evaluated(text);
    expect(found.error?.message).toBe("parse error in config: totem.version must be 2, but is 1");
    expect(found).toMatchObject({
      configuration: null,
      error: { exitCode: EXIT_CODES.validation, step: "validation" },
      logging: { timestamp: "off" },
      warnings: [
        "totem.nodeid has no effect: the id comes from the nodelist, or from the node's address.",
        "Describe the nodes in a nodelist only; see corosync.conf(5).",
      ],
    });
  });

  const nthAddress = (n: number) => `10.0.${Math.floor(n / 256)}.${n % 256}`;
  const many = Array.from(
    { length: MAX_MEMBERS + 1 },
    (_, n) => `node {\nring0_addr: ${nthAddress(n)}\nnodeid: ${n + 1}\n}\n`,
  );
  const local = { hostName: "10.0.0.0" };
  const ring = (nodes: readonly string[]) => `totem {\nversion: 2\n}\nnodelist {\n${nodes.join("")}}\n`;

  it("refuses more nodes than a ring can have", () => {
    expect(evaluated(ring(many), local).error?.message).toBe("Link 0 has more than 384 nodes");
    expect(evaluated(ring(many.slice(1)), { hostName: "10.0.0.1" }).error).toBeNull();
  });

  it("refuses a duplicate node id that C overlooks", () => {
    // C misses this duplicate because cmap sorts position 10 before position 2.
    const twelve = many.slice(0, 12).map((node) => node.replace("nodeid: 11", "nodeid: 5"));
    expect(evaluated(ring(twelve), local).error?.message).toBe(
      "Two nodes have nodeid 5. Give each node a unique nodeid",
    );
  });
});

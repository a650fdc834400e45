import { describe, expect, it } from "vitest";
import { corosyncConf, type NodeLayout, nodeAddress } from "./cluster-configuration.ts";

const settings = {
  clusterName: "local",
  ports: [5999, 6001],
  keyPath: "/c/authkey",
  tokenTimeoutMs: 1_000,
  nodeCount: 3,
  services: [],
};
const layout: NodeLayout = {
  number: 2,
  address: nodeAddress(2),
  configPath: "/c/2/corosync.conf",
  stateDirectory: "/c/2/state",
  socketDirectory: "/c/2/run",
  logPath: "/c/2/log",
  pidPath: "/c/2/pid",
};

describe("corosyncConf", () => {
  const text = corosyncConf(settings, layout);

  it("lists all nodes, under the same names in every file", () => {
    expect([...text.matchAll(/ring0_addr: (.*)/g)].map((match) => match[1])).toEqual([
      "127.0.0.1",
      "127.0.0.2",
      "127.0.0.3",
    ]);
    expect([...text.matchAll(/ name: (.*)/g)].map((match) => match[1])).toEqual(["node1", "node2", "node3"]);
  });

  it("configures two encrypted knet links on the given ports, and the node's own folders", () => {
    for (const line of [
      "transport: knet",
      "crypto_cipher: aes256",
      "crypto_hash: sha256",
      "keyfile: /c/authkey",
      "mcastport: 5999",
      "mcastport: 6001",
      "ring1_addr: 127.0.1.2",
      "token: 1000",
      "state_dir: /c/2/state",
      "ipc_socket_dir: /c/2/run",
      "logfile: /c/2/log",
    ]) {
      expect(text).toMatch(new RegExp(`^ +${line}$`, "m"));
    }
  });
});

/** The loopback address and the file paths of one node. */
export interface NodeLayout {
  readonly number: number;
  /** 127.0.0.N */
  readonly address: string;
  readonly configPath: string;
  readonly stateDirectory: string;
  /** Where the daemon listens for clients. */
  readonly socketDirectory: string;
  readonly logPath: string;
  readonly pidPath: string;
}

export interface ClusterSettings {
  readonly clusterName: string;
  /** One port for each link. */
  readonly ports: readonly number[];
  readonly keyPath: string;
  readonly tokenTimeoutMs: number;
  readonly nodeCount: number;
  /** The absolute paths of the services to load. */
  readonly services: readonly string[];
}

/** The number of networks that every node is on. */
export const LINK_COUNT = 2;

/** Returns a node's address on a link. All of 127.0.0.0/8 is loopback, and the last byte is the node's number. */
export function nodeAddress(node: number, link = 0): string {
  return `127.0.${link}.${node}`;
}

/** A node's name in the nodelist. Its daemon is given this as the host name, by which it finds itself (spec config 3.4). */
export function nodeName(node: number): string {
  return `node${node}`;
}

/** The corosync.conf of one node. */
export function corosyncConf(settings: ClusterSettings, layout: NodeLayout): string {
  const nodes = Array.from({ length: settings.nodeCount }, (_, index) => nodeSection(index + 1));
  return `totem {
  version: 2
  cluster_name: ${settings.clusterName}
  transport: knet
  crypto_cipher: aes256
  crypto_hash: sha256
  keyfile: ${settings.keyPath}
  token: ${settings.tokenTimeoutMs}
  trust_port_unreachable: yes
${settings.ports.map(interfaceSection).join("\n")}
}

nodelist {
${nodes.join("\n")}
}

quorum {
  provider: corosync_votequorum
}

system {
  state_dir: ${layout.stateDirectory}
  ipc_socket_dir: ${layout.socketDirectory}
  sched_rr: no
}

logging {
  to_stderr: yes
  to_logfile: yes
  to_syslog: no
  logfile: ${layout.logPath}
}
${settings.services.map((path) => `\nservice {\n  name: ${path}\n}\n`).join("")}`;
}

function interfaceSection(port: number, link: number): string {
  return `  interface {
    linknumber: ${link}
    mcastport: ${port}
  }`;
}

function nodeSection(node: number): string {
  return `  node {
    name: ${nodeName(node)}
    nodeid: ${node}
    ring0_addr: ${nodeAddress(node, 0)}
    ring1_addr: ${nodeAddress(node, 1)}
  }`;
}

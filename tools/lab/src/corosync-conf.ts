export interface ConfigOptions {
  /** Default "udpu". */
  readonly transport?: "udpu" | "udp" | "knet";
  /** The family of the nodes' addresses. Default "ipv4". */
  readonly family?: "ipv4" | "ipv6";
  /** With transport udp: broadcasts instead of a multicast group. Default false. */
  readonly broadcast?: boolean;
  /** The interface section's network or address to bind. Default the lab's network with udp, otherwise none. */
  readonly bindnetaddr?: string;
  /** With transport udp: the time to live of multicasts. Default 1. */
  readonly ttl?: number;
  /** With transport knet: links of every node, the lab's network and those of `addLink`. Default 1. */
  readonly links?: number;
  /** With transport knet: the link that gets the highest priority. Default none, which makes link 0 the first choice. */
  readonly preferredLink?: number;
  /** The ping times of knet's link 0. By default they follow from the token timeout. */
  readonly ping?: { readonly intervalMs: number; readonly timeoutMs: number };
  /** Cipher and hash as corosync.conf names them. Default none. */
  readonly crypto?: { readonly cipher: string; readonly hash: string };
  readonly tokenTimeoutMs?: number;
  /** Further keys of the totem section, written verbatim. */
  readonly totem?: Readonly<Record<string, string | number>>;
  /** Further keys of the system section, written verbatim. */
  readonly system?: Readonly<Record<string, string | number>>;
  /** The name or path of a service to load, or a list of them. */
  readonly service?: string | readonly string[];
  /** Whether corosync_votequorum is configured. Default false. */
  readonly votequorum?: boolean;
  /** Keys of the quorum section, written verbatim. They override `votequorum`. */
  readonly quorum?: Readonly<Record<string, string | number>>;
  /** Keys of the quorum section's `device` subsection. */
  readonly quorumDevice?: Readonly<Record<string, string | number>>;
  /** Votes of hosts 1, 2, 3, … Default 1 each. */
  readonly quorumVotes?: readonly number[];
  /** Node ids of hosts 1, 2, 3, … Default the host's number. */
  readonly nodeIds?: readonly number[];
  /** Default false. */
  readonly debug?: boolean;
  /**
   * Whether daemons may run with real-time priority, as C does by default. Default false: all hosts share
   * this machine's processors, and a C daemon that waits for room on the ring is busy all the while, so
   * a few of them at real-time priority would leave no time for anything else, our daemons included.
   */
  readonly realTime?: boolean;
  /** Hosts in the nodelist. Default all hosts of the lab. */
  readonly hosts?: readonly number[];
}

/** Keys and subsections. Repeated subsections are a list, and undefined values are left out. */
interface Section {
  readonly [name: string]: string | number | Section | readonly Section[] | undefined;
}

/** The text of a corosync.conf for a cluster of the given hosts; node ids are host numbers. */
export function corosyncConf(
  clusterName: string,
  addressOf: (host: number) => string,
  hosts: readonly number[],
  options: ConfigOptions,
  furtherAddressesOf: (host: number) => readonly string[] = () => [],
): string {
  const { transport = "udpu", crypto, tokenTimeoutMs, quorumVotes, nodeIds, votequorum } = options;
  const { cipher, hash } = crypto ?? (transport === "knet" ? { cipher: "none", hash: "none" } : {});
  const node = (host: number): Section => ({
    ...Object.fromEntries(
      [addressOf(host), ...furtherAddressesOf(host)].map((address, link) => [`ring${link}_addr`, address]),
    ),
    nodeid: nodeIds?.[host - 1] ?? host,
    name: `${clusterName}${host}`,
    quorum_votes: quorumVotes?.[host - 1],
  });
  const quorum = options.quorum ?? (votequorum === true ? { provider: "corosync_votequorum" } : undefined);
  return formatSection({
    totem: {
      version: 2,
      cluster_name: clusterName,
      transport,
      crypto_cipher: cipher,
      crypto_hash: hash,
      token: tokenTimeoutMs,
      // Keep the timeout from growing with the number of nodes (spec totem 5).
      token_coefficient: tokenTimeoutMs === undefined ? undefined : 0,
      ip_version: transport === "udp" ? options.family : undefined,
      ...options.totem,
      interface: interfaceSection(transport, addressOf(0), options),
    },
    logging: {
      to_syslog: "no",
      to_stderr: "yes",
      to_logfile: "no",
      timestamp: "hires",
      debug: options.debug === true ? "on" : "off",
    },
    nodelist: { node: hosts.map(node) },
    system: options.realTime === true ? options.system : { sched_rr: "no", ...options.system },
    quorum: quorum && { ...quorum, device: options.quorumDevice },
    service: [options.service ?? []].flat().map((name) => ({ name })),
  });
}

function interfaceSection(
  transport: ConfigOptions["transport"],
  networkAddress: string,
  { broadcast, family, bindnetaddr, ttl, preferredLink, ping }: ConfigOptions,
): Section | undefined {
  if (preferredLink !== undefined) return { linknumber: preferredLink, knet_link_priority: 2 };
  if (ping !== undefined)
    return { linknumber: 0, knet_ping_interval: ping.intervalMs, knet_ping_timeout: ping.timeoutMs };
  if (transport !== "udp") return bindnetaddr === undefined ? undefined : { linknumber: 0, bindnetaddr };
  const group = family === "ipv6" ? "ff15::1:1" : "239.255.1.1";
  return {
    linknumber: 0,
    bindnetaddr: bindnetaddr ?? networkAddress,
    ...(broadcast === true ? { broadcast: "yes" } : { mcastaddr: group }),
    mcastport: 5405,
    ttl: ttl ?? 1,
  };
}

function formatSection(section: Section, indent = ""): string {
  const lines = Object.entries(section).flatMap(([name, value]) => {
    if (value === undefined) return [];
    if (typeof value !== "object") return `${indent}${name}: ${value}\n`;
    const sections: readonly Section[] = Array.isArray(value) ? value : [value];
    return sections.map((one) => `${indent}${name} {\n${formatSection(one, `${indent}  `)}${indent}}\n`);
  });
  return lines.join("");
}

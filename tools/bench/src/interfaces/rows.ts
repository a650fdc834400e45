import { type Contender, KEY_COUNTS, KEY_FILE, MEMBER_COUNTS } from "./contender.ts";

export interface Row {
  readonly title: string;
  /** Returns how often the contender does the row's job in a second. */
  measure(contender: Contender, seconds: number): Promise<number>;
}

/** The largest value has nearly the 16 KiB that the map allows. */
const VALUE_SIZES = [8, 16_000];
const FILE_SIZES = [4096, 16_384, 131_072];
const NODE_COUNTS = [3, 100];

/** The operations of request-bench, with their sizes. A title has "#" in place of the size. */
const REQUESTS: readonly (readonly [operation: string, title: string, sizes?: readonly number[]])[] = [
  ["get", "cmap get, # B", VALUE_SIZES],
  ["set", "cmap set, # B", VALUE_SIZES],
  ["track", "cmap set and its notification, # B", VALUE_SIZES],
  ["iterate", "cmap iteration, # keys and values", KEY_COUNTS],
  ["connect", "cmap connect and disconnect"],
  ["join", "cpg connect, join and leave, group of #", MEMBER_COUNTS],
  ["membership", "cpg membership, group of #", MEMBER_COUNTS],
  ["multicast", "cpg multicast and its delivery, # B", [16, 100_000]],
  ["quorate", "quorum state"],
  ["votes", "votequorum information"],
  ["status", "cfg node status"],
  ["reload", "cfg reload"],
];

function requestRows(language: "c" | "ts"): Row[] {
  return REQUESTS.flatMap(([operation, title, sizes = [0]]) =>
    sizes.map((size) => ({
      title: `${language === "c" ? "C" : "Node"} program: ${title.replace("#", String(size))}`,
      measure: (contender, seconds) => contender.request(language, operation, size, seconds),
    })),
  );
}

/** @param host only the map of host 1 has the keys of `KEY_COUNTS` */
function toolRow(command: string, host = 3, title = command): Row {
  const [tool = "", ...args] = command.split(" ");
  return {
    title,
    measure: (contender, seconds) =>
      contender.repeat(contender.cluster.host(host), [contender.path(tool), ...args], seconds),
  };
}

/** Measures the time from the daemon's start until it has formed a ring of its own and synchronized. */
async function startsPerSecond(contender: Contender, nodeCount: number): Promise<number> {
  const host = contender.configureSpare(nodeCount);
  const startMs = performance.now();
  const node = host.start(contender.cluster.kind, { checkout: contender.checkout });
  await node.waitForMembers([1]);
  const elapsedMs = performance.now() - startMs;
  await node.stop();
  return 1000 / elapsedMs;
}

export const ROWS: readonly Row[] = [
  ...requestRows("c"),
  ...requestRows("ts"),
  ...FILE_SIZES.map(
    (fileBytes): Row => ({
      title: `pmxcfs sends its state: a file of ${fileBytes} B`,
      measure: ({ cluster }) => cluster.measureStateTransfer(fileBytes),
    }),
  ),
  {
    title: "an empty program: node -e 0, and true",
    measure: (contender, seconds) => {
      const command = contender.cluster.kind === "c" ? ["/bin/true"] : [process.execPath, "-e", "0"];
      return contender.repeat(contender.cluster.host(3), command, seconds);
    },
  },
  toolRow("corosync-cmapctl -g totem.cluster_name", 3, "corosync-cmapctl -g, one key"),
  toolRow("corosync-cmapctl", 3, "corosync-cmapctl, the daemon's own keys"),
  toolRow("corosync-cmapctl", 1, `corosync-cmapctl, ${KEY_COUNTS[1]} more keys`),
  toolRow(`corosync-cmapctl -p ${KEY_FILE}`, 1, `corosync-cmapctl -p, ${KEY_COUNTS[1]} keys`),
  toolRow("corosync-quorumtool -s"),
  toolRow("corosync-cfgtool -s"),
  toolRow("corosync-cfgtool -R"),
  toolRow("corosync-cpgtool"),
  toolRow("corosync-keygen -k /run/authkey", 3, "corosync-keygen"),
  ...NODE_COUNTS.flatMap((nodeCount): Row[] => [
    {
      title: `corosync -t, ${nodeCount} nodes`,
      measure: (contender, seconds) =>
        contender.repeat(contender.configureSpare(nodeCount), [contender.path("corosync"), "-t"], seconds),
    },
    {
      title: `the daemon's start, ${nodeCount} nodes`,
      measure: (contender) => startsPerSecond(contender, nodeCount),
    },
  ]),
];

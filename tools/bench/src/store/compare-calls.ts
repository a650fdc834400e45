import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { createLab, type Lab, type LabProcess } from "@corosync/lab";
import { isInstalled, startEtcdServers } from "../peer-servers.ts";
import { type Sample, sampleCells } from "../sample-table.ts";
import { allReady, ask, CALLER, ETCD, instanceCommand, ROOT } from "./callers.ts";
import { ROWS, TOOL } from "./operations.ts";

const SERVICE = join(ROOT, "tools/bench/dist/defined-service/orders-service.js");
const INTERFACES = ["embedded", "daemon"] as const;
/** The rows that run first, each for this many times the length of a measurement. V8 optimizes the programs meanwhile. */
const WARM_UP = { "set, 64 callers": 3, set: 20, read: 10, "service command": 8, "service query": 3 };

type Interface = (typeof INTERFACES)[number];

/** Starts a cluster, and a caller on each of its hosts. @param source a checkout, or "etcd" */
async function start(lab: Lab, source: string, through: Interface): Promise<LabProcess[]> {
  const peers = lab.hosts.map(({ address }) => address);
  if (source === "etcd") await startEtcdServers(lab);
  else if (through === "daemon") {
    const crypto = { cipher: "aes256", hash: "sha256" };
    lab.writeConfig({ transport: "knet", crypto, service: [SERVICE, "@corosync/lock"] });
    for (const host of lab.hosts) host.start("ts", { checkout: source });
    await lab.waitForRing();
  }
  const commandOf = (at: number, storage: string) =>
    source === "etcd" || through === "daemon"
      ? [...CALLER, source, JSON.stringify({ storage })]
      : instanceCommand(source, storage, peers, at, { services: [pathToFileURL(SERVICE)] });
  return await allReady(
    lab.hosts.map((host, at) => host.spawn(commandOf(at, join(host.directory, "state")))),
  );
}

/**
 * Measures the selected rows, and returns the cells of a table that begins with the lowest ratio. All clusters run
 * throughout, and one at a time gets calls. In each round the caller is on another host, because its place in the ring
 * matters, as does whether etcd's leader is on that host.
 * @param sources checkouts, or "etcd", by the title of their column
 */
export async function compareCalls(
  sources: ReadonlyMap<string, string>,
  options: { readonly rows: RegExp; readonly rounds: number; readonly seconds: number },
): Promise<string[][]> {
  const { rows, rounds, seconds } = options;
  const hasTool = !sources.has(ETCD) || isInstalled("etcdctl");
  const titleOf = (name: string, through: Interface) => `${name} (${through})`;
  const selected = (name: string) =>
    INTERFACES.filter(
      (through) =>
        rows.test(titleOf(name, through)) && (!name.startsWith(TOOL) || (hasTool && through === "daemon")),
    );
  const names = Object.keys(ROWS).filter((name) => selected(name).length > 0);
  if (names.length === 0) throw new Error(`--rows matches none of these: ${Object.keys(ROWS).join("; ")}`);
  const used = [...new Set(names.flatMap(selected))];

  await using labs = new AsyncDisposableStack();
  const clusters: { column: string; serves: Interface[]; callers: LabProcess[] }[] = [];
  for (const [column, source] of sources)
    for (const serves of source === "etcd" ? [used] : used.map((through) => [through])) {
      const callers = await start(labs.use(await createLab()), source, serves[0]!);
      clusters.push({ column, serves, callers });
      for (const [name, factor] of Object.entries(WARM_UP)) {
        await Promise.all(callers.map((caller) => ask(caller, "rate", name, factor * seconds)));
        await ask(callers[0]!, "tearDown", name);
      }
    }

  const samples: Sample[] = [];
  for (const name of names) {
    console.error(name);
    const contenders = clusters.filter(({ serves }) => serves.some((each) => selected(name).includes(each)));
    for (const { callers } of contenders) await ask(callers[0]!, "setUp", name);
    for (let round = 0; round < rounds; round++)
      for (const { column, serves, callers } of round % 2 === 0 ? contenders : contenders.toReversed()) {
        const caller = callers[round % callers.length]!;
        // A host's first calls open connections, and those for a lock wait until the cluster grants any.
        if (round < callers.length && !name.startsWith(TOOL)) await ask(caller, "rate", name, 0);
        const value = await ask(caller, "rate", name, seconds);
        for (const through of selected(name).filter((each) => serves.includes(each)))
          samples.push({ row: titleOf(name, through), column, value });
      }
    for (const { callers } of contenders) await ask(callers[0]!, "tearDown", name);
  }
  const [titles, ...cells] = sampleCells("calls a second", samples, "first");
  return [titles!, ...cells.sort((one, other) => Number(one.at(-1)) - Number(other.at(-1)))];
}

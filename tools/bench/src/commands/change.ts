import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import {
  type ConfigOptions,
  createLab,
  type DaemonKind,
  type Lab,
  list,
  oneOf,
  watchStall,
} from "@corosync/lab";
import { benchCommand, inTurns } from "../bench-command.ts";
import { formatTable, type Sample, summary } from "../sample-table.ts";

const CLUSTER_TOOL = join(import.meta.dirname, "../../../../apps/tools/bin/corosync-cluster.cjs");
const CFGTOOL = "/usr/sbin/corosync-cfgtool";
const [THREE, FOUR] = [
  [1, 2, 3],
  [1, 2, 3, 4],
] as const;
const MESSAGE_INTERVAL_MS = 1;
const MESSAGE_BYTES = 100;
/** Node compiles our code in the first seconds. */
const WARM_UP_MS = 1500;
/** A stall may follow the last step of a change. */
const AFTER_MS = 500;

function config(hosts: readonly number[], version: number): ConfigOptions {
  const crypto = { cipher: "aes256", hash: "sha256" };
  return {
    transport: "knet",
    crypto,
    votequorum: true,
    hosts,
    totem: { config_version: version, trust_port_unreachable: "yes" },
  };
}

/** A way to make the running nodes list node 4, and to take it out again. */
interface Method {
  readonly kind: DaemonKind;
  add(lab: Lab): Promise<unknown>;
  remove(lab: Lab): Promise<unknown>;
}

function reload(lab: Lab, hosts: readonly number[], version: number): Promise<unknown> {
  lab.writeConfig(config(hosts, version), THREE);
  return lab.host(1).run([CFGTOOL, "-R"]);
}

/** @param stopsFirst whether the daemon of node 4 is stopped before the others reload, or afterwards */
function byHand(kind: DaemonKind, stopsFirst: boolean): Method {
  return {
    kind,
    add: (lab) => reload(lab, FOUR, 2),
    async remove(lab) {
      if (stopsFirst) {
        await lab.node(4).stop();
        await lab.node(1).waitForMembers(THREE);
      }
      await reload(lab, THREE, 3);
    },
  };
}

const runTool = (lab: Lab, ...args: string[]) =>
  lab.host(1).run([process.execPath, CLUSTER_TOOL, ...args, "--yes"]);

const METHODS = {
  "corosync-cluster": {
    kind: "ts",
    add(lab) {
      lab.host(1).writeEtc("new.conf", readFileSync(join(lab.host(4).directory, "etc/corosync.conf")));
      return runTool(lab, "apply", "/etc/corosync/new.conf");
    },
    remove: (lab) => runTool(lab, "remove", `${lab.name}4`),
  },
  "ours by hand": byHand("ts", false),
  "C by hand": byHand("c", false),
  "C stopped first": byHand("c", true),
} as const satisfies Record<string, Method>;
const NAMES = Object.keys(METHODS) as [keyof typeof METHODS, ...(keyof typeof METHODS)[]];
const ROWS = ["a fourth node is added", "it is removed while it runs"] as const;

/** Returns the stalls of the two rows, in ms. */
async function measure({ kind, add, remove }: Method): Promise<readonly number[]> {
  await using lab = await createLab(FOUR.length);
  lab.writeConfig(config(THREE, 1), THREE);
  lab.writeConfig(config(FOUR, 2), [4]);
  const stallDuring = async (change: () => Promise<unknown>) => {
    const end = await watchStall([lab.host(2)], MESSAGE_INTERVAL_MS, MESSAGE_BYTES);
    await change();
    await pause(AFTER_MS);
    return (await end()).stallMs;
  };
  for (const number of THREE) lab.host(number).start(kind);
  await lab.waitForRing(THREE);
  await stallDuring(() => pause(WARM_UP_MS));
  const adding = await stallDuring(async () => {
    await add(lab);
    lab.host(4).start(kind);
    await lab.waitForRing(FOUR);
  });
  const removing = await stallDuring(async () => {
    await remove(lab);
    await lab.waitForRing(THREE);
  });
  return [adding, removing];
}

export const changeCommand = benchCommand(
  "change",
  "how long 1,000 messages a second stall while a node is added and removed, compared with C",
  { rounds: 1 },
)
  .option("--contenders <names>", "the columns to measure", list(oneOf(...NAMES)), [...NAMES])
  .action(async ({ rounds, contenders, markdown }) => {
    const samples: Sample[] = [];
    for (const column of inTurns(rounds, contenders)) {
      const stalls = await measure(METHODS[column]);
      console.error(`${column}: ${stalls.join(" and ")} ms`);
      samples.push(...stalls.map((value, index) => ({ row: ROWS[index]!, column, value })));
    }
    const cell = (row: string, column: string) =>
      summary(samples.filter((one) => one.row === row && one.column === column).map(({ value }) => value));
    const rows = ROWS.map((row) => [row, ...contenders.map((column) => cell(row, column))]);
    console.log(formatTable([["stall in ms", ...contenders], ...rows], markdown));
  });

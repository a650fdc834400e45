import { randomBytes } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { buildSites, createLab, integer, type Lab, list, oneOf } from "@corosync/lab";
import { benchCommand, inTurns, secondsOption } from "../bench-command.ts";
import { clientCommand, ratesIn } from "../client-command.ts";
import type { BulkMemberOptions } from "../ring/bulk-member.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";

const ROOT = resolve(import.meta.dirname, "../../../..");
const MEMBER = join(ROOT, "tools/bench/dist/ring/bulk-member.js");
const KINDS = ["udpu", "knet", "embedded"] as const;
const TICKER = 1;
const SENDER = 2;
const RECEIVER = 3;
/** V8 compiles the members meanwhile. */
const WARM_UP_SECONDS = 4;
const IDLE_SECONDS = 1;
const LIMIT = { timeoutMs: 120_000 };

export const ringCommand = benchCommand(
  "ring",
  "Encrypted throughput of createRing and of embedded nodes, counted at a distant receiver, compared with C daemons",
  { rounds: 3 },
)
  .option(
    "--delays <ms>",
    "the receiver's distance from the other two hosts, each way",
    list(integer(0, 100)),
    [0, 1, 5],
  )
  .option("--kinds <kinds>", "createRing on a transport, or embedded nodes", list(oneOf(...KINDS)), [
    ...KINDS,
  ])
  .option("--size <bytes>", "message size", integer(16, 1_000_000), 10_000)
  .addOption(secondsOption(3, 60))
  .option("--window-scale <factor>", "the setting windowScale, for this checkout", integer(1, 64))
  .option("--beside <checkout>", "also measure this built checkout")
  .action(async ({ rounds, delays, kinds, beside, windowScale, markdown, ...load }) => {
    const builds = [
      { column: "ours", checkout: ROOT, settings: windowScale === undefined ? {} : { windowScale } },
    ];
    if (beside !== undefined)
      builds.push({ column: "other checkout", checkout: resolve(beside), settings: {} });
    const samples: Sample[] = [];
    const idleDelays: Sample[] = [];
    const loadedDelays: Sample[] = [];
    for (const delayMs of inTurns(rounds, delays)) {
      const rowOf = (kind: string) => `${delayMs} ms, ${kind}`;
      for (const kind of kinds)
        for (const { column, ...build } of builds) {
          const found = await inLab(delayMs, (lab) => measureMembers(lab, { kind, ...build }, load));
          const cell = { row: rowOf(kind), column };
          samples.push({ ...cell, value: found.megabytesPerSecond });
          idleDelays.push({ ...cell, value: found.idleDelayMs });
          loadedDelays.push({ ...cell, value: found.loadedDelayMs });
        }
      const value = await inLab(delayMs, (lab) => measureCDaemons(lab, load));
      samples.push(...kinds.map((kind) => ({ row: rowOf(kind), column: "C daemons on knet", value })));
    }
    const tables = [
      sampleCells("MB a second", samples, "first"),
      sampleCells("ms for a small message in an idle ring", idleDelays, "first"),
      sampleCells("ms for a small message behind that load", loadedDelays, "first"),
    ];
    console.log(tables.map((cells) => formatTable(cells, markdown)).join("\n\n"));
  });

interface Load {
  readonly size: number;
  readonly seconds: number;
}

interface MemberResult {
  readonly megabytesPerSecond: number;
  /** The median time of a small message from node 1 to the receiver. */
  readonly idleDelayMs: number;
  readonly loadedDelayMs: number;
}

/** Runs `measure` on three new hosts. */
async function inLab<Result>(delayMs: number, measure: (lab: Lab) => Promise<Result>): Promise<Result> {
  await using lab = await createLab();
  if (delayMs > 0)
    await buildSites(lab, { nodes: [[1, SENDER], [RECEIVER]], lines: [{ between: [0, 1], delayMs }] });
  return await measure(lab);
}

async function measureMembers(
  lab: Lab,
  contender: Pick<BulkMemberOptions, "checkout" | "kind" | "settings">,
  { size, seconds }: Load,
): Promise<MemberResult> {
  const addresses = lab.hosts.map(({ address }) => address);
  const secret = randomBytes(32).toString("hex");
  const members = lab.hosts.map((host) => {
    const stateDirectory = join(host.directory, "state");
    mkdirSync(stateDirectory);
    const options: BulkMemberOptions = {
      ...contender,
      nodeId: host.number,
      addresses,
      secret,
      stateDirectory,
    };
    return host.spawn([process.execPath, MEMBER, JSON.stringify(options)]);
  });
  await Promise.all(members.map((member) => member.waitForLog(/^ready/, LIMIT)));
  const count = async (seconds: number) => {
    const answer = await members[RECEIVER - 1]!.ask(`count ${seconds}`, /^received /, LIMIT);
    return answer.split(" ").slice(1).map(Number) as [bytesPerSecond: number, delayMs: number];
  };
  await members[TICKER - 1]!.ask("tick", /^ticking/, LIMIT);
  const [, idleDelayMs] = await count(IDLE_SECONDS);
  await members[SENDER - 1]!.ask(`send ${size}`, /^sending/, LIMIT);
  await pause(WARM_UP_SECONDS * 1000);
  const [bytesPerSecond, loadedDelayMs] = await count(seconds);
  return { megabytesPerSecond: bytesPerSecond / 1e6, idleDelayMs, loadedDelayMs };
}

/** Returns megabytes a second. The C client counts its own deliveries, which the receiver's cannot exceed. */
async function measureCDaemons(lab: Lab, { size, seconds }: Load): Promise<number> {
  const client = await clientCommand("c", "cpg-bench");
  lab.writeConfig({ transport: "knet", crypto: { cipher: "aes256", hash: "sha256" } });
  for (const host of lab.hosts) host.start("c");
  await lab.waitForRing();
  const args = `--size ${size} --seconds ${seconds} --warmup ${WARM_UP_SECONDS}`.split(" ");
  return (size * ratesIn(await lab.host(SENDER).run([...client, ...args], LIMIT))[0]![1]) / 1e6;
}

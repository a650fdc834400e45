/**
 * bulk-member OPTIONS
 *
 * One member of an encrypted ring without daemons. It prints "ready" when all members have joined, and then obeys lines:
 *   send BYTES       prints "sending", and multicasts messages of that size until the process ends
 *   tick             prints "ticking", and multicasts the time in a small message 50 times a second
 *   count SECONDS    prints "received BYTES_PER_SECOND MEDIAN_DELAY_MS" after that time; the delay is that of the ticks
 */
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import type { TotemSettings } from "@corosync/totem";

/** The program's argument, as JSON. */
export interface BulkMemberOptions {
  /** The built checkout whose packages run. */
  readonly checkout: string;
  readonly kind: "udpu" | "knet" | "embedded";
  /** The position of this member in `addresses`, from 1. */
  readonly nodeId: number;
  readonly addresses: readonly string[];
  readonly secret: string;
  readonly stateDirectory: string;
  readonly settings: TotemSettings;
}

const PORT = 5405;
const TICK_MS = 20;
const TICK_BYTES = BigInt64Array.BYTES_PER_ELEMENT;

const options: BulkMemberOptions = JSON.parse(process.argv[2]!);
let receivedBytes = 0;
let delaysMs: number[] = [];
let mostMembers = 0;

function countBytes({ data }: { data: Uint8Array }): void {
  if (data.length !== TICK_BYTES) receivedBytes += data.length;
  // All hosts are on one machine, and so share this clock.
  else delaysMs.push(Number(process.hrtime.bigint() - Buffer.from(data).readBigInt64LE()) / 1e6);
}

function tick(): Uint8Array {
  const message = Buffer.alloc(TICK_BYTES);
  message.writeBigInt64LE(process.hrtime.bigint());
  return message;
}

function countMembers({ members }: { members: readonly unknown[] }): void {
  if (mostMembers === options.addresses.length) throw new Error("the members changed during the measurement");
  mostMembers = Math.max(mostMembers, members.length);
  if (mostMembers === options.addresses.length) console.log("ready");
}

async function open(): Promise<{ multicast(message: Uint8Array): Promise<unknown> }> {
  const { checkout, kind, nodeId, addresses, secret, stateDirectory, settings } = options;
  const load = (name: string) => import(join(checkout, "packages", name, "dist/index.js"));
  if (kind === "embedded") {
    const { openCluster }: typeof import("@corosync/embedded") = await load("embedded");
    const self = addresses[nodeId - 1]!;
    const cluster = await openCluster({ self, peers: addresses, secret, stateDirectory, settings });
    const group = await cluster.cpg.join("bulk");
    group.on("message", countBytes);
    group.on("membership", countMembers);
    return group;
  }
  const { createRing, knet, udpu }: typeof import("@corosync/totem") = await load("totem");
  const members = addresses.map((address, at) => ({ nodeId: at + 1, addresses: [address] }));
  const transport = kind === "knet" ? knet({ links: [{ port: PORT }] }) : udpu({ port: PORT });
  const ring = await createRing({ nodeId, members, transport, secret, settings });
  ring.on("message", countBytes);
  ring.on("membership", countMembers);
  return ring;
}

const group = await open();
for await (const line of createInterface({ input: process.stdin })) {
  const [command, argument] = line.split(" ");
  if (command === "send") {
    const message = new Uint8Array(Number(argument));
    console.log("sending");
    for (;;) await group.multicast(message);
  }
  if (command === "tick") {
    setInterval(() => group.multicast(tick()), TICK_MS);
    console.log("ticking");
    continue;
  }
  receivedBytes = 0;
  delaysMs = [];
  const startMs = performance.now();
  await pause(Number(argument) * 1000);
  const medianMs = delaysMs.sort((a, b) => a - b)[delaysMs.length >> 1];
  console.log(`received ${(1000 * receivedBytes) / (performance.now() - startMs)} ${medianMs}`);
}

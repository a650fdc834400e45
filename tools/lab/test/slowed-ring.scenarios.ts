import { randomBytes } from "node:crypto";
import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { buildSites, createLab, execute, type Lab } from "../src/index.ts";

const SENDER = 2;
const RECEIVER = 3;
const TRANSPORTS = ["udpu", "knet"];
/**
 * The window grows only while it prolongs a rotation by less than the line's round trip, and by less than an eighth of
 * the failure timeout. Both are long, so that it grows on a busy machine too.
 */
const DELAY_MS = 100;
const FAILURE_TIMEOUT_MS = 2000;
/** The fixed window carries 0.5 MB a second over that line. */
const GROWN_MEGABYTES = 2;

/** A member of an encrypted ring with the default window. It prints its log, and its rate every second. */
const MEMBER = `
import { createRing, knet, udpu } from ${JSON.stringify(new URL("../../../packages/totem/dist/index.js", import.meta.url))};
const { nodeId, addresses, kind, secret } = JSON.parse(process.argv[1]);
const print = (...args) => console.log(args.at(-1));
const ignore = () => undefined;
const logger = { child: () => logger, trace: ignore, debug: ignore, info: print, warn: print, error: print, fatal: print };
const ring = await createRing({
  nodeId,
  members: addresses.map((address, at) => ({ nodeId: at + 1, addresses: [address] })),
  transport: kind === "knet" ? knet({ links: [{ port: 5405 }] }) : udpu({ port: 5405 }),
  secret,
  logger,
  settings: { failureTimeoutMs: ${FAILURE_TIMEOUT_MS} },
});
let bytes = 0;
let sinceMs = performance.now();
ring.on("membership", ({ members }) => console.log("members", members.length));
ring.on("message", ({ data }) => (data.length === 1 ? console.log("marker", data[0]) : (bytes += data.length)));
setInterval(() => {
  console.log("rate", bytes / (performance.now() - sinceMs) / 1000);
  [bytes, sinceMs] = [0, performance.now()];
}, 1000);
process.stdin.on("data", async (line) => {
  if (String(line).startsWith("send")) for (const message = new Uint8Array(10_000); ; ) await ring.multicast(message);
  else await ring.multicast(Uint8Array.of(Number(String(line))));
});
`;

/** At each of these rates, a visit of the fixed window takes 1.2 s. */
const LINKS = [
  { link: "the sender's uplink", rate: "2mbit", find: (lab: Lab) => [lab.host(SENDER).namespace, "eth0"] },
  {
    link: "a receiver's downlink",
    rate: "1mbit",
    find: ({ identity }: Lab) => [identity.switchNamespace, identity.portName(RECEIVER)],
  },
];

function shape([namespace, device]: readonly string[], rate: string): Promise<string> {
  const bucket = ["tbf", "rate", rate, "burst", "3000", "limit", "20000000"];
  return execute("tc", ["-n", namespace!, "qdisc", "replace", "dev", device!, "root", ...bucket]);
}

it.each(TRANSPORTS.flatMap((kind) => LINKS.map((link) => ({ kind, ...link }))))(
  "a ring with a grown window keeps its members when $link slows down, on $kind",
  { timeout: 90_000 },
  async ({ kind, rate, find }) => {
    await using lab = await createLab();
    await buildSites(lab, {
      nodes: [[1, SENDER], [RECEIVER]],
      lines: [{ between: [0, 1], delayMs: DELAY_MS }],
    });
    const addresses = lab.hosts.map(({ address }) => address);
    const secret = randomBytes(32).toString("hex");
    const members = lab.hosts.map((host) => {
      const options = JSON.stringify({ nodeId: host.number, addresses, kind, secret });
      return host.spawn(
        [process.execPath, "--input-type=module", "-e", MEMBER, options],
        `member ${host.number}`,
      );
    });
    await Promise.all(members.map((member) => member.waitForLog(/^members 3$/)));
    const receiver = members[RECEIVER - 1]!;
    const ringsOf = () => members.map(({ log }) => log.text.match(/^members .*/gm));
    members[SENDER - 1]!.write("send");
    const rates = () => [...receiver.log.text.matchAll(/^rate (.*)/gm)].map((match) => Number(match[1]));
    const before = ringsOf();

    // The size of a visit varies, so the link is slowed down until that has delayed the token for a whole timeout.
    while (!receiver.log.text.includes("The token has been waiting behind other packets")) {
      await shape(find(lab), "1gbit");
      await waitFor(() => expect(rates().at(-1)).toBeGreaterThan(GROWN_MEGABYTES));
      await shape(find(lab), rate);
      // Each marker needs a visit of the token, so the last one follows the grown visit and the visits after it.
      for (let i = 0; i < 3; i++) await receiver.ask(String(i), new RegExp(`^marker ${i}$`));
      expect(ringsOf()).toEqual(before);
    }
  },
);

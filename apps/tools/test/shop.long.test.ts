/** Runs an application on three daemons: callers use HTTP, and a consumer writes a receipt for each order. */
import { randomInt } from "node:crypto";
import { mkdtempSync, readdirSync, readlinkSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { createRemoteClient } from "@corosync/service/remote";
import { expect, it, onTestFinished } from "vitest";
import { daemonCluster } from "./daemon-pair.ts";
import type { service } from "./shop/service.mjs";

const CALLERS = 8;
/** The number of orders that must be acknowledged after each fault. */
const ORDERS_PER_STEP = 40;
const LIMIT = { timeoutMs: 30_000 };
const fileOf = (name: string) => join(import.meta.dirname, "shop", `${name}.mjs`);

/** A program that can be killed and started again. */
class Program {
  #process: LabProcess | null = null;

  constructor(readonly command: readonly string[]) {
    onTestFinished(() => this.kill());
  }

  async start(): Promise<void> {
    this.#process = new LabProcess([process.execPath, ...this.command]);
    await this.#process.waitForLog(/^ready/, LIMIT);
  }

  async kill(): Promise<void> {
    await this.#process?.kill("SIGKILL");
  }
}

it("applies each order once and writes one receipt for it, while nodes, gateways and subscribers are killed", async () => {
  const daemons = daemonCluster(
    "shop",
    [1, 2, 3],
    `totem {\ntoken: 1000\n}\nservice {\nname: ${fileOf("service")}\n}\n`,
  );
  const folder = mkdtempSync(join(tmpdir(), "corosync-receipts-"));
  onTestFinished(async () => {
    await Promise.all(daemons.map((daemon) => daemon.remove()));
    rmSync(folder, { recursive: true });
  });
  const network = `127.${randomInt(1, 255)}.${randomInt(0, 256)}`;
  const hosts = daemons.map((_, at) => `${network}.${at + 1}`);
  const gateways = daemons.map(
    ({ socketDirectory }, at) => new Program([fileOf("gateway"), socketDirectory, hosts[at]!]),
  );
  const subscribers = daemons
    .slice(0, 2)
    .map(({ socketDirectory }) => new Program([fileOf("receipts"), socketDirectory, folder]));
  await Promise.all(daemons.map((daemon) => daemon.start()));
  // The first subscriber has the consumer.
  await subscribers[0]!.start();
  await Promise.all([subscribers[1]!, ...gateways].map((program) => program.start()));

  const shop = createRemoteClient<typeof service>({ urls: hosts.map((host) => `http://${host}:5409`) });
  const acknowledged: string[] = [];
  const failures: unknown[] = [];
  let isOrdering = true;
  const order = async (caller: number) => {
    for (let count = 0; isOrdering; count++) {
      await shop.place(`${caller}-${count}`);
      acknowledged.push(`${caller}-${count}`);
    }
  };
  const callers = Array.from({ length: CALLERS }, (_, caller) =>
    order(caller).catch((error) => failures.push(error)),
  );
  onTestFinished(() => {
    isOrdering = false;
  });
  const receipts = () => readdirSync(folder).map((id) => readlinkSync(join(folder, id)));
  const progress = async () => {
    const wanted = acknowledged.length + ORDERS_PER_STEP;
    await waitFor(
      () => failures.length > 0 || Math.min(acknowledged.length, readdirSync(folder).length) >= wanted,
      LIMIT,
    );
    expect(failures).toEqual([]);
  };

  await progress();
  await Promise.all([gateways[0]!.kill(), subscribers[0]!.kill()]);
  await progress();
  await Promise.all([gateways[0]!.start(), subscribers[0]!.start()]);
  // The callers and the consumer are now on node 2.
  await daemons[1]!.stop("SIGKILL");
  await progress();
  await Promise.all(daemons.map((daemon) => daemon.stop("SIGKILL")));
  await Promise.all(daemons.map((daemon) => daemon.start()));
  await progress();
  isOrdering = false;
  await Promise.all(callers);

  expect(failures).toEqual([]);
  acknowledged.sort();
  expect((await shop.all()).toSorted()).toEqual(acknowledged);
  await waitFor(() => readdirSync(folder).length >= acknowledged.length, LIMIT);
  expect(receipts().sort()).toEqual(acknowledged);
});

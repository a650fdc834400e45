import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { service as locks } from "@corosync/lock";
import type { Formats, ServicePackage } from "@corosync/service";
import { createMemoryNetwork, type Logger } from "@corosync/totem";
import { expect, it, onTestFinished, vi } from "vitest";
import { openCluster } from "../src/index.ts";
import { service as ledger } from "./ledger-service.mjs";

/** Opens a ring of this release and of one whose services have other formats. Returns both, and their errors. */
async function mixedRing(formats: Formats) {
  const ringIdDirectory = mkdtempSync(join(tmpdir(), "formats-"));
  onTestFinished(() => rmSync(ringIdDirectory, { recursive: true }));
  const errors: string[] = [];
  const ignore = () => undefined;
  const levels = { fatal: ignore, warn: ignore, info: ignore, debug: ignore, trace: ignore };
  const logger: Logger = { ...levels, error: (text) => void errors.push(text), child: () => logger };
  const members = [1, 2].map((nodeId) => ({ nodeId, addresses: ["127.0.0.1"] }));
  const node = { members, transport: createMemoryNetwork().transport, ringIdDirectory, logger };
  const other = (service: ServicePackage): ServicePackage => ({
    createEngine: (settings) => Object.assign(service.createEngine(settings), { formats }),
  });
  const present = await openCluster({ ...node, nodeId: 1, services: [locks, ledger] });
  const future = await openCluster({ ...node, nodeId: 2, services: [other(locks), other(ledger)] });
  onTestFinished(async () => {
    await Promise.all([present.close(), future.close()]);
  });
  await waitFor(async () => expect((await present.health()).ready).toBe(true));
  return { present, future, errors };
}

it("a release that also has the next format works with this one", async () => {
  const { present, future, errors } = await mixedRing({ oldest: 1, newest: 3 });
  await using lock = await present.service(locks).acquire("job");
  expect(await future.service(locks).status("job")).toMatchObject({ holder: { token: lock.token } });
  await present.service(ledger).open(1);
  expect(await future.service(ledger).open(1)).toBe(2);
  expect(errors).toEqual([]);
});

it("a release without a common format is named in the log, and no service goes on with it", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  const { present, future, errors } = await mixedRing({ oldest: 3, newest: 4 });
  const newer =
    "has format 3, which is from a newer release. This release reads formats 1 to 2; upgrade this one.";
  const older =
    "has format 1, which is from an older release. This release reads formats 3 to 4; upgrade the other first";
  expect(errors).toContainEqual(`A message of node 2 for the service corosync_lock ${newer}`);
  expect(errors).toContainEqual(expect.stringContaining(`node 1 for the service corosync_lock ${older}`));
  expect((await present.health()).services).toMatchObject([{ problem: expect.stringContaining(newer) }]);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining(newer), "ClusterWarning");
  expect(await present.service(locks).tryAcquire("job")).toBeNull();
  await expect(future.service(locks).status("job")).rejects.toThrow("CS_ERR_VERSION");
});

import type { Formats, ServicePackage } from "@corosync/engine";
import { waitFor } from "@corosync/lab-process";
import { service as locks } from "@corosync/lock";
import { expect, it, onTestFinished, vi } from "vitest";
import { service as ledger } from "./ledger-service.mjs";
import { memoryRing } from "./memory-ring.ts";

/** Opens a ring of this release and of one whose services have other formats. Returns both, and their errors. */
async function mixedRing(formatsOf: (present: Formats) => Formats) {
  const { open, errors } = memoryRing(2);
  const other = (service: ServicePackage): ServicePackage => ({
    createEngine: (settings) => {
      const engine = service.createEngine(settings);
      const { formats, requestFormats = formats } = engine;
      return Object.assign(engine, {
        formats: formatsOf(formats!),
        requestFormats: formatsOf(requestFormats!),
      });
    },
  });
  const present = await open(1, { services: [locks, ledger] });
  const future = await open(2, { services: [other(locks), other(ledger)] });
  await waitFor(async () => expect((await present.health()).ready).toBe(true));
  return { present, future, errors };
}

it("a release that also has the next format works with this one", async () => {
  const { present, future, errors } = await mixedRing(({ oldest, newest }) => ({
    oldest,
    newest: newest + 1,
  }));
  await using lock = await present.service(locks).acquire("job");
  expect(await future.service(locks).status("job")).toMatchObject({ holder: { token: lock.token } });
  await present.service(ledger).open(1);
  expect(await future.service(ledger).open(1)).toBe(2);
  expect(errors).toEqual([]);
});

it("a release without a common format is named in the log, and no service goes on with it", {
  tags: "slow",
}, async () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const { present, future, errors } = await mixedRing(() => ({ oldest: 90, newest: 91 }));
  const newer =
    "has format 90, which is from a newer release. This release reads format 2; upgrade this installation.";
  const older =
    "has format 2, which is from an older release. This release reads formats 90 to 91; upgrade the older installation first";
  expect(errors).toContainEqual(`A message from node 2 for the service corosync_lock ${newer}`);
  expect(errors).toContainEqual(expect.stringContaining(`node 1 for the service corosync_lock ${older}`));
  expect((await present.health()).services).toMatchObject([
    { problem: expect.stringContaining("has format 90") },
  ]);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("has format 90"), "ClusterWarning");
  expect(await present.service(locks).tryAcquire("job")).toBeNull();
  await expect(future.service(locks).status("job")).rejects.toThrow("CS_ERR_VERSION");
});

/** Opens a ring in which node 2 has these formats of the lock service. Returns the lock clients, and the errors. */
async function ringWithLockFormats(formats: Formats) {
  const { open, errors } = memoryRing(2);
  const other: ServicePackage = {
    createEngine: (settings) => Object.assign(locks.createEngine(settings), { formats }),
  };
  const nodes = [await open(1, { services: [locks] }), await open(2, { services: [other] })];
  for (const node of nodes) await waitFor(async () => expect((await node.health()).ready).toBe(true));
  return { clients: nodes.map((node) => node.service(locks)), errors };
}

it("a lock member that has format 2 and stamps its messages as format 1 takes part", async () => {
  const { clients, errors } = await ringWithLockFormats({ oldest: 1, newest: 2 });
  await using lock = await clients[1]!.acquire("job");
  expect(await clients[0]!.status("job")).toMatchObject({ holder: { nodeId: 2, token: lock.token } });
  expect(errors).toEqual([]);
});

it("a lock member that has only format 1 is refused, and neither side grants a lock", async () => {
  const { clients, errors } = await ringWithLockFormats({ oldest: 1, newest: 1 });
  await waitFor(() =>
    expect(errors).toEqual(
      expect.arrayContaining([
        "A message from node 2 for the service corosync_lock has format 1, which is from an older release. This release reads format 2; upgrade the older installation first, one release at a time.",
        "A message from node 1 for the service corosync_lock has format 2, which is from a newer release. This release reads format 1; upgrade this installation.",
      ]),
    ),
  );
  await waitFor(async () =>
    expect((await clients[0]!.status("job")).reason).toContain("incompatible format on node 2"),
  );
  for (const client of clients) expect(await client.tryAcquire("job")).toBeNull();
});

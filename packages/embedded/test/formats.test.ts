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
      return Object.assign(engine, { formats: formatsOf(engine.formats!) });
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
    "has format 90, which is from a newer release. This release reads formats 1 to 2; upgrade this installation.";
  const older =
    "has format 1, which is from an older release. This release reads formats 90 to 91; upgrade the older installation first";
  expect(errors).toContainEqual(`A message from node 2 for the service corosync_lock ${newer}`);
  expect(errors).toContainEqual(expect.stringContaining(`node 1 for the service corosync_lock ${older}`));
  expect((await present.health()).services).toMatchObject([
    { problem: expect.stringContaining("has format 90") },
  ]);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("has format 90"), "ClusterWarning");
  expect(await present.service(locks).tryAcquire("job")).toBeNull();
  await expect(future.service(locks).status("job")).rejects.toThrow("CS_ERR_VERSION");
});

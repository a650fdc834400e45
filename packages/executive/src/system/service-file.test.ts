import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { promisify } from "node:util";
import { clusterIdentitiesOf } from "@corosync/config/internal";
import { Icmap } from "@corosync/icmap";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { serviceFile } from "./service-file.ts";
import { StateDirectory } from "./state-directory.ts";

vi.mock("node:fs", async (importOriginal) => {
  const real = await importOriginal<typeof fs>();
  return { ...real, renameSync: vi.fn(real.renameSync) };
});

let path: string;
let log: string[];
beforeEach(() => {
  path = fs.mkdtempSync(join(tmpdir(), "service-file-"));
  log = [];
  return () => fs.rmSync(path, { recursive: true });
});

function storageOf(clusterIdentities: string[], service = "jobs", nodeId = 1) {
  const directory = new StateDirectory(path, () => undefined);
  return serviceFile(directory, service, { nodeId, clusterIdentities }, (_, __, text) => log.push(text));
}

/** Saves a record and a snapshot that both have this text. */
async function save(storage: ReturnType<typeof storageOf>, text: string): Promise<void> {
  await promisify(storage.save)(text);
  await storage.writeSnapshot(Readable.from([text]));
}

/** Saves a record, a snapshot and a journal. */
async function saveAll(storage: ReturnType<typeof storageOf>, text: string): Promise<void> {
  await save(storage, text);
  await promisify(storage.journal.replace.bind(storage.journal))([Buffer.from(text)]);
}

/** Creates files of the service "jobs", each of which contains its first name. */
function create(...names: string[]): void {
  for (const name of names) fs.writeFileSync(join(path, `service_jobs_${name}`), name);
}

const fileNames = () => fs.readdirSync(path).sort();

it("takes the uuid for the cluster's identity, and otherwise its name", () => {
  const identitiesWith = (keys: Record<string, string>) => {
    const map = new Icmap();
    for (const [key, value] of Object.entries(keys)) map.setString(`totem.cluster_${key}`, value);
    return clusterIdentitiesOf(map);
  };
  expect(identitiesWith({ name: "gold", uuid: "0f" })).toEqual(["0f", "gold"]);
  expect(identitiesWith({ name: "gold", uuid: "" })).toEqual(["gold"]);
  expect(identitiesWith({})).toEqual([]);
});

describe("the file names", () => {
  it.each([
    [["0f", "gold"], "service_jobs_1@0f"],
    [[], "service_jobs_1"],
    [["eu/west"], "service_jobs_1@eu_west~64f1478ce6c6a9e1"],
  ])("for the identities %j begin with %s", async (identities, name) => {
    await saveAll(storageOf(identities), "text");
    expect(fileNames()).toEqual([name, `${name}.journal`, `${name}.snapshot`]);
    expect(fileNames().map((each) => fs.statSync(join(path, each)).mode & 0o777)).toEqual([
      0o600, 0o600, 0o600,
    ]);
  });

  it("keep odd and long identities apart, and leave room for the longest suffix", async () => {
    const long = "ü".repeat(500);
    const identities = [
      "a.b",
      "a_b",
      "a b",
      "../a",
      "a.snapshot",
      "a.journal",
      "a",
      "*",
      "\ud800",
      `${long}1`,
      `${long}2`,
      "x".repeat(48),
      "x".repeat(300),
    ];
    const open = (identity: string) => storageOf([identity], "s".repeat(64), 0xffff_ffff);
    for (const [index, identity] of identities.entries()) await save(open(identity), `${index}`);
    for (const [index, identity] of identities.entries()) {
      expect(open(identity).load()).toBe(`${index}`);
      expect(open(identity).inspect().otherFiles).toHaveLength(2 * (identities.length - 1));
    }
    for (const identity of identities) expect(await open(identity).setSnapshotAside()).toContain("unused");
  });
});

it("lists the files of other clusters and node ids", () => {
  create(
    "1@gold",
    "1@gold.snapshot",
    "1@gold.journal",
    "1@staging.journal",
    "1@staging.snapshot",
    "4@gold.journal.new",
    "4@gold.journal.unused-1",
    "2@gold",
    "30",
    "4@gold.snapshot.unused-1",
    "5_6@gold",
  );
  fs.writeFileSync(join(path, "service_mail_7@gold"), "");
  expect(storageOf(["gold"]).inspect().otherFiles).toEqual([
    { name: "service_jobs_1@staging.journal", nodeId: 1, isForeign: true, isSnapshot: true },
    { name: "service_jobs_1@staging.snapshot", nodeId: 1, isForeign: true, isSnapshot: true },
    { name: "service_jobs_2@gold", nodeId: 2, isForeign: false, isSnapshot: false },
    { name: "service_jobs_30", nodeId: 30, isForeign: true, isSnapshot: false },
  ]);
});

it("neither uses nor changes the files of another cluster", async () => {
  await saveAll(storageOf(["staging"]), "staging");
  const storage = storageOf(["0f", "gold"]);
  expect(storage.inspect().hasJournal).toBe(false);
  expect([storage.load(), storage.inspect().snapshotHeader]).toEqual([null, null]);
  await save(storage, "gold");
  expect(storage.inspect().isCopied).toBe(false);
  expect([storageOf(["staging"]).load(), storageOf(["staging"]).inspect().snapshotHeader]).toEqual([
    "staging",
    "staging",
  ]);
});

it("takes a record for a copy if the node has served under another identity since", async () => {
  await save(storageOf(["0f", "gold"]), "old");
  fs.utimesSync(join(path, "service_jobs_1@0f"), 1, 1);
  await save(storageOf(["0f"], "jobs", 2), "of a node that shares the directory");
  expect(storageOf(["0f", "gold"]).inspect().isCopied).toBe(false);
  await save(storageOf(["gold"]), "new");
  expect(storageOf(["0f", "gold"]).inspect()).toMatchObject({ isCopied: true, snapshotHeader: "old" });
});

it("does not take a record for outdated because of files that an administrator has put next to it", async () => {
  await save(storageOf(["0f"]), "text");
  const record = join(path, "service_jobs_1@0f");
  fs.utimesSync(record, 1, 1);
  for (const suffix of ["", ".snapshot"]) fs.copyFileSync(record + suffix, `${record}-backup${suffix}`);
  fs.mkdirSync(`${record}-folder`);
  expect(storageOf(["0f"]).inspect().isCopied).toBe(false);
});

describe("the files of a former identity", () => {
  const RENAMED = ["service_jobs_1@0f", "service_jobs_1@0f.journal", "service_jobs_1@0f.snapshot"];

  it.each([[["gold"]], [[]]])("%j are renamed with a log line each, and are no copy then", async (former) => {
    await saveAll(storageOf(former), "text");
    const storage = storageOf(["0f", "gold"]);
    expect(storage.load()).toBe("text");
    expect(storage.inspect()).toEqual({
      isCopied: false,
      snapshotHeader: "text",
      hasJournal: true,
      otherFiles: [],
    });
    expect(fileNames()).toEqual(RENAMED);
    expect(log).toEqual(
      [...RENAMED.slice(1), RENAMED[0]!].map((name) => expect.stringContaining(`to ${join(path, name)},`)),
    );
  });

  it("are still recognized as a copy", async () => {
    await save(storageOf([]), "text");
    fs.copyFileSync(join(path, "service_jobs_1"), join(path, "service_jobs_1@gold"));
    for (const name of ["service_jobs_1", "service_jobs_1.snapshot"]) fs.rmSync(join(path, name));
    expect(storageOf(["0f", "gold"]).inspect()).toMatchObject({ isCopied: true, otherFiles: [] });
  });

  it.each([0, 1, 2])(
    "make the start fail if rename %d fails, and the next start completes the work",
    async (failing) => {
      await saveAll(storageOf(["gold"]), "text");
      const rename = vi.mocked(fs.renameSync);
      const renameSync = rename.getMockImplementation()!;
      for (let count = 0; count < failing; count++) rename.mockImplementationOnce(renameSync);
      rename.mockImplementationOnce(() => {
        throw Object.assign(new Error("EROFS"), { code: "EROFS", errno: -30 });
      });
      expect(() => storageOf(["0f", "gold"]).load()).toThrow(
        /cannot rename \S+@gold\S* to \S+@0f\S*: Read-only/,
      );
      expect(storageOf(["0f", "gold"]).inspect()).toMatchObject({ isCopied: false, snapshotHeader: "text" });
      expect(fileNames()).toEqual(RENAMED);
    },
  );

  it.each([
    [["1@0f", "1@gold", "1@gold.snapshot"]],
    [["1@0f", "1@gold.snapshot"]],
    [["1@0f.snapshot", "1@gold", "1@gold.snapshot"]],
    [["1@0f.journal", "1@gold", "1@gold.journal"]],
    [["2@gold", "2@gold.snapshot"]],
  ])("are not renamed if the directory has %j", (names) => {
    create(...names);
    storageOf(["0f", "gold"]).load();
    expect(fileNames().map((name) => [name, fs.readFileSync(join(path, name), "utf8")])).toEqual(
      names.map((name) => [`service_jobs_${name}`, name]),
    );
  });

  it("are not mixed with those of an even earlier one", () => {
    create("1", "1.snapshot", "1@gold");
    const storage = storageOf(["0f", "gold"]);
    expect([storage.load(), storage.inspect().snapshotHeader]).toEqual(["1@gold", null]);
  });
});

it("loads all lines of a file that does not begin with its inode", () => {
  fs.writeFileSync(join(path, "service_jobs_1"), "one\ntwo");
  expect(storageOf([]).load()).toBe("one\ntwo");
});

it("findDisplaced names the files that have been removed, once", async () => {
  const storage = storageOf([]);
  const findDisplaced = () => new Promise((done) => storage.findDisplaced!(done));
  expect(await findDisplaced()).toEqual([]);
  for (const text of ["a longer text", "short"]) {
    await saveAll(storage, text);
    expect(await findDisplaced()).toEqual([]);
  }
  for (const name of [storage.fileName, storage.journal.name]) {
    fs.rmSync(join(path, name));
    expect(await findDisplaced()).toEqual([name]);
  }
});

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkSecrets, secretEnvelope } from "@corosync/crypto/internal";
import { CsError } from "@corosync/engine";
import { leader } from "@corosync/lock";
import { startStoreThread, storeDirectory, storeSettings } from "@corosync/replica/internal";
import { StoreLink } from "@corosync/replica/internal/link";
import { pino } from "pino";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { openCluster, type PeerOptions } from "../src/index.ts";
import { parsePeer } from "../src/peer-list.ts";
import { openStateDirectory } from "../src/state-directory.ts";
import { openTestCluster } from "../src/testing.ts";

const GOOD = { self: "a", peers: ["a", "b"], secret: "s".repeat(32), stateDirectory: "/var/lib/web" };

/** Two names that get the same node id. */
const COLLIDING = ["web-14772", "web-36251"];

it("opens a cluster of one, with locks, when there are no options", async () => {
  await using cluster = await openCluster();
  expect((await leader(cluster, "job")).held).toBe(true);
  expect(cluster.stateDirectory).toBeUndefined();
});

it("opens a cluster of one with options that every node has, and applies them", async () => {
  const lines: string[] = [];
  const logger = pino({}, { write: (line) => void lines.push(line) });
  await using cluster = await openCluster({ services: [], logger });
  expect((await leader(cluster, "job")).held).toBe(true);
  expect(lines.join()).toContain("TOTEM");
});

it("does not open a cluster of one when self is undefined", async () => {
  await expect(openCluster({ self: undefined } as never)).rejects.toThrow(/^self: /);
});

it("refuses setPeers in a cluster that was opened without peers", async () => {
  await using cluster = await openCluster();
  await expect(cluster.setPeers(["a"])).rejects.toMatchObject({ code: "CS_ERR_NOT_SUPPORTED" });
});

it("gives each spelling of a peer one name", () => {
  expect(parsePeer(" Web-0.web ", "peers")).toEqual(parsePeer("web-0.web:5405", "peers"));
  expect(parsePeer("FD00:0::1", "peers")).toMatchObject({ name: "[fd00::1]:5405", host: "fd00::1" });
});

it("gives a peer an id that stays the same in all versions", () => {
  expect(parsePeer("127.0.9.1:5999", "peers").nodeId).toBe(553227472);
});

it.for<[change: Record<string, unknown>, message: RegExp]>([
  [{ self: undefined }, /^self: undefined is not a host name/],
  [{ peers: "a,b" }, /^peers: must be an array/],
  [{ peers: ["a", "http://b"] }, /^peers: "http:\/\/b" is not a host name/],
  [{ peers: ["a", "b:70000"] }, /^peers: "b:70000" is not/],
  [{ peers: ["a", "0.0.0.0"] }, /^peers: other nodes cannot send to 0\.0\.0\.0/],
  [{ peers: ["a", "A:5405"] }, /^peers: a:5405 is listed twice/],
  [{ peers: ["a", ...COLLIDING] }, /^peers: web-\d+:5405 and web-\d+:5405 both get the node id \d+\. Change/],
  [{ peers: ["a", "::1", "127.0.0.1"] }, /^peers: 127\.0\.0\.1:5405 is IPv4, but \[::1]:5405 is IPv6/],
  [{ secret: undefined }, /^secret: is missing.*openssl rand -hex 32.*insecure: true/],
  [{ secret: "hunter2" }, /^secret: has 7 characters, but needs at least 32.*openssl rand -hex 32/],
  [{ insecure: true }, /^insecure: cannot be combined with secret/],
  [{ stateDirectory: undefined }, /^stateDirectory: is missing/],
  [
    { stateDir: "/var/lib/web" },
    /^"stateDir" is not an option; the options are self, peers, .*stateDirectory/,
  ],
  [{ secret: undefined, insecure: "false" }, /^insecure must be true or false, but is "false"/],
  [{ logger: { info: 1 } }, /^logger must be a pino logger/],
  [{ members: [] }, /^"self" is not an option; the options are nodeId, members/],
])("refuses %j", async ([change, message]) => {
  await expect(openCluster({ ...GOOD, ...change } as PeerOptions)).rejects.toThrow(message);
});

const openTest = (options: object) => openTestCluster(1, options);

it("refuses an unknown option of a test cluster", async () => {
  await expect(openTest({ storage: true })).rejects.toThrow('"storage" is not an option');
});

it("refuses a ring setting that is unknown or not a number", async () => {
  await expect(openTest({ settings: { token: 1000 } })).rejects.toThrow('unknown setting "token"');
  await expect(openTest({ settings: { joinMs: "50" } })).rejects.toThrow("joinMs must be an integer");
});

it("encrypts packets so that only the same secret opens them, whatever line end it has", () => {
  const plain = new TextEncoder().encode("a packet of the ring");
  const sealed = new Uint8Array(200);
  const length = secretEnvelope([GOOD.secret]).seal(plain, 0, plain.length, sealed, 0);
  const open = (secrets: readonly string[]) =>
    secretEnvelope(secrets).open(sealed, 0, length, new Uint8Array(200), 0);
  expect(Buffer.from(sealed).includes("packet")).toBe(false);
  expect(open(checkSecrets(`${GOOD.secret}\n`, false))).toBe(plain.length);
  expect(open([`${GOOD.secret}x`])).toBeLessThan(0);
  expect(open(checkSecrets(undefined, true))).toBeLessThan(0);
});

describe("the state directory", () => {
  let path: string;
  const open = async (self = "a:1", at = path) => {
    const store = new StoreLink(startStoreThread().ring, storeSettings({}, storeDirectory(at)), ignore);
    await openStateDirectory(at, parsePeer(self, "self"), store);
    return () => {
      store.stop(new CsError("CS_ERR_BAD_HANDLE", "test"));
      return store.released;
    };
  };
  const ignore = () => undefined;
  beforeEach(() => {
    path = mkdtempSync(join(tmpdir(), "state-"));
  });
  afterEach(() => rmSync(path, { recursive: true }));

  it("is refused when it is missing", async () => {
    const other = join(path, "other");
    await expect(open("a:1", other)).rejects.toThrow(`stateDirectory: ${other} does not exist. Create it`);
  });

  it("is refused when it is a file", async () => {
    const other = join(path, "other");
    writeFileSync(other, "");
    await expect(open("a:1", other)).rejects.toThrow("is not a directory");
  });

  it("is refused when it cannot be written", { tags: "slow" }, async () => {
    // A file takes the place of the store's directory, because permissions would not stop a test that runs as root.
    writeFileSync(join(path, "store-default"), "");
    await expect(open()).rejects.toThrow(/^stateDirectory: .* cannot be written .* write access/);
  });

  it("is refused when it is in use", { tags: "slow" }, async () => {
    const close = await open();
    await expect(open()).rejects.toThrow("is in use by another instance");
    await close();
  });

  it("is refused, and left as it is, when it is another node's", { tags: "slow" }, async () => {
    const close = await open();
    await close();
    const log = join(path, "store-default", "store.db");
    const before = readFileSync(log);
    await expect(open("b:1")).rejects.toThrow(
      `stateDirectory: ${path} cannot be used: it belongs to the store "default" of a:1, not to the store "default" of b:1.`,
    );
    expect(readFileSync(log)).toEqual(before);
  });

  it("is refused, and left as it is, when it is damaged", { tags: "slow" }, async () => {
    const log = join(path, "store-default", "store.db");
    const close = await open();
    await close();
    writeFileSync(log, "some text");
    await expect(open()).rejects.toThrow(/^stateDirectory: .* is damaged: .* Keep the directory/);
    expect(readFileSync(log, "utf8")).toBe("some text");
  });
});

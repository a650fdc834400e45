import { randomUUID } from "node:crypto";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { connect, listen } from "../src/index.ts";
import { isRootOrSelf, isTrustedServer, parseUserNamespace } from "../src/transports/stream/trusted-users.ts";

const OTHER_UID = 54_321;
const OVERFLOW_UID = 65_534;

describe("user namespaces", () => {
  it.each([
    // The uid map, the peer's uid, whether a server admits that peer, and whether a client trusts it.
    ["0 0 4294967295", 0, true, true],
    ["0 0 4294967295", OTHER_UID, false, false],
    ["0 0 1\n1000 1000 1", 0, true, true],
    ["0 0 1\n1000 1000 1", OVERFLOW_UID, false, false],
    ["0 1000 1\n1 100000 65536", OVERFLOW_UID, false, true],
    ["0 1000 1\n1 100000 65536", OTHER_UID, false, false],
    ["7 0 1", 7, true, true],
    ["", OVERFLOW_UID, false, true],
  ])("with the map %j, uid %d is admitted: %s, and trusted: %s", (uidMap, uid, isAdmitted, isTrusted) => {
    const namespace = parseUserNamespace(uidMap, OVERFLOW_UID);
    expect(isRootOrSelf(uid, namespace)).toBe(isAdmitted);
    expect(isTrustedServer(uid, undefined, namespace)).toBe(isTrusted);
  });
});

it("refuses a COROSYNC_SERVER_UID that is not a number", async () => {
  vi.stubEnv("COROSYNC_SERVER_UID", "corosync");
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(connect(randomUUID())).rejects.toThrow(/COROSYNC_SERVER_UID must be a numeric.*"corosync"/);
});

describe.skipIf(process.geteuid?.() !== 0)("a process of another user", { tags: "slow" }, () => {
  function runAsOther(source: string) {
    const program = `
      import { createServer } from "node:net";
      import { connect, listen, serviceAddress } from "@corosync/ipc";
      process.setgroups([]), process.setgid(${OTHER_UID}), process.setuid(${OTHER_UID});
      ${source}`;
    const child = new LabProcess([process.execPath, "--input-type=module", "--eval", program], {
      cwd: import.meta.dirname,
    });
    onTestFinished(async () => void (await child.kill()));
    return child;
  }

  it("is admitted to an abstract name only by accept, and to a socket file by its directory", async () => {
    const [plain, accepting] = [randomUUID(), randomUUID()];
    const socketDirectory = openDirectory();
    const request = () => undefined;
    await using _plain = await listen(plain, { request });
    await using _accepting = await listen(accepting, { request, accept: () => "CS_OK" });
    await using _file = await listen("file", { request, socketDirectory });
    const child = runAsOther(`
      await listen("${plain}-own", { request() {} });
      const targets = [["${plain}"], ["${accepting}"], ["file", { socketDirectory: "${socketDirectory}" }], ["${plain}-own"]];
      for (const target of targets) console.log(await connect(...target).then(() => "admitted", ({ code }) => code));
      process.exit();`);
    await child.exited;
    expect(child.log.lines).toEqual(["CS_ERR_ACCESS", "admitted", "admitted", "admitted"]);
    expect(child.errors.lines).toEqual([]);
  });

  it("gets no byte from a client, whose error names the remedy", async () => {
    const name = randomUUID();
    const child = runAsOther(`
      createServer((socket) => socket.resume().on("close", () => console.log("read", socket.bytesRead)))
        .listen(serviceAddress("${name}"), () => console.log("listening"));`);
    await child.waitForLog(/listening/);
    await expect(connect(name)).rejects.toMatchObject({
      code: "CS_ERR_ACCESS",
      message: expect.stringMatching(`runs as uid ${OTHER_UID}.*COROSYNC_SERVER_UID=${OTHER_UID}`),
    });
    expect(await child.waitForLog(/read/)).toBe("read 0");
  });

  it("is reached with serverUid, with COROSYNC_SERVER_UID, or through a socket file", async () => {
    const name = randomUUID();
    const socketDirectory = openDirectory();
    const child = runAsOther(`
      await listen("${name}", { request() {} });
      await listen("file", { request() {}, socketDirectory: "${socketDirectory}" });
      console.log("listening");`);
    await child.waitForLog(/listening/);
    await expect(connect(name, { serverUid: OTHER_UID + 1 })).rejects.toMatchObject({
      code: "CS_ERR_ACCESS",
    });
    await using byOption = await connect(name, { serverUid: OTHER_UID });
    await using byFile = await connect("file", { socketDirectory });
    vi.stubEnv("COROSYNC_SERVER_UID", `${OTHER_UID}`);
    onTestFinished(() => void vi.unstubAllEnvs());
    await using byVariable = await connect(name);
    for (const client of [byOption, byFile, byVariable]) expect(await client.request(1)).toHaveLength(0);
  });
});

/** Creates a directory that every user may use. */
function openDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), "corosync-ipc-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  chmodSync(path, 0o777);
  return path;
}

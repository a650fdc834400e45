import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, expect, it } from "vitest";
import { createLab, type Host, type LabProcess } from "../src/index.ts";

/** The commit that stands in for the previous release until there is one; see docs/administrators/upgrades.md. */
const PINNED_COMMIT = "f70de4bc6eb7e272a70112c633606db7ec71e384";
const PRESENT = join(import.meta.dirname, "../../..");
const MEMBER = join(import.meta.dirname, "upgrade-member.mjs");

const folder = mkdtempSync(join(tmpdir(), "upgrade-"));
const pinned = join(folder, "pinned");

beforeAll(() => {
  mkdirSync(pinned);
  // The daemon refuses to load a service from files that a group may write, which is the default of `git archive`.
  const input = execFileSync("git", ["-c", "tar.umask=022", "archive", PINNED_COMMIT], {
    cwd: PRESENT,
    maxBuffer: 2 ** 30,
  });
  execFileSync("tar", ["-x"], { cwd: pinned, input });
  execFileSync("npm", ["ci", "--prefix", pinned]);
  execFileSync("npm", ["run", "build", "--prefix", pinned]);
}, 600_000);
afterAll(() => rmSync(folder, { recursive: true }), 60_000);

const acknowledged = ({ log }: LabProcess) =>
  log.lines.flatMap((line) => /^acknowledged (.*)/.exec(line)?.[1] ?? []);

it.each(["daemons", "instances"])(
  "%s are upgraded one by one under load, and downgraded before the last, and no write fails or is lost",
  { timeout: 600_000 },
  async (kind) => {
    await using lab = await createLab(3);
    lab.writeConfig({
      transport: "knet",
      crypto: { cipher: "aes256", hash: "sha256" },
      votequorum: true,
      service: "@corosync/lock",
    });
    const peers = kind === "instances" ? lab.hosts.map(({ address }) => address) : [];
    const all: LabProcess[] = [];
    const start = async (host: Host, checkout: string) => {
      const directory = join(folder, `${kind}-${host.number}`);
      mkdirSync(directory, { recursive: true });
      if (kind === "daemons") await host.start("ts", { checkout }).waitForLog(/ready to provide service/);
      all.push(host.spawn([process.execPath, MEMBER, checkout, directory, host.address, ...peers]));
      return all.at(-1)!;
    };
    // A member ends at the first call that fails.
    const allWrite = async () => {
      for (const member of members) {
        const wanted = acknowledged(member).length + 20;
        await waitFor(() => expect(!member.running || acknowledged(member).length >= wanted).toBe(true));
        expect(member.running, member.log.text.slice(-3000)).toBe(true);
      }
    };

    const members = await Promise.all(lab.hosts.map((host) => start(host, pinned)));
    await allWrite();
    for (const [checkout, count] of [
      [PRESENT, 2],
      [pinned, 2],
      [PRESENT, 3],
    ] as const)
      for (const [index, host] of lab.hosts.slice(0, count).entries()) {
        expect(await members[index]!.kill("SIGTERM")).toMatchObject({ code: 0 });
        if (kind === "daemons") await host.node.stop();
        members[index] = await start(host, checkout);
        await allWrite();
      }

    const written = all.flatMap(acknowledged);
    for (const member of members) {
      const keys = new Set((await member.ask("keys", /^keys /)).split(" "));
      expect(written.filter((key) => !keys.has(key))).toEqual([]);
    }
  },
);

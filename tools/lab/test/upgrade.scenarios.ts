import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, expect, it } from "vitest";
import { createLab, type Host, type Lab, type LabProcess } from "../src/index.ts";
import { etc, NEW_FILE } from "./cluster-command.ts";

/** The previous release, 0.3.0; see docs/administrators/upgrades.md. */
const PINNED_COMMIT = "9293590ef9a0681deb81aa43a824c82d9aca9e2b";
const PRESENT = join(import.meta.dirname, "../../..");
const MEMBER = join(import.meta.dirname, "upgrade-member.mjs");
const CALLER = join(import.meta.dirname, "upgrade-caller.mjs");
/** A service of each kind. Both keep a set of values. */
const SERVICES = {
  strict: "id: 20, requireQuorum: true",
  loose: "id: 21, merge: (parts) => new Set(parts.flatMap(({ state }) => [...state]))",
};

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

/** Returns the restarts of an upgrade: two hosts are upgraded and downgraded, and then all hosts are upgraded. */
function restarts(): { number: number; checkout: string }[] {
  const to = (checkout: string, numbers: readonly number[]) =>
    numbers.map((number) => ({ number, checkout }));
  return [...to(PRESENT, [1, 2]), ...to(pinned, [1, 2]), ...to(PRESENT, [1, 2, 3])];
}

/** Beside a daemon, host 1 always runs the previous release's client, and host 2 always runs the present client. */
function clientCheckout(kind: string, host: Host, checkout: string): string {
  return kind === "daemons" ? ([pinned, PRESENT][host.number - 1] ?? checkout) : checkout;
}

/** Changes corosync.conf with the tools of both releases, while only host 1 has been upgraded. */
async function expectRollouts(lab: Lab): Promise<void> {
  // The previous release stamps its request as format 1, unless the file has more than 131,072 characters.
  const padding = "# padding\n".repeat(14_000);
  const changes = [
    { checkout: pinned, number: 1, tail: "" },
    { checkout: pinned, number: 1, tail: padding },
    { checkout: PRESENT, number: 1, tail: padding },
    { checkout: PRESENT, number: 3, tail: "" },
  ];
  for (const [index, { checkout, number, tail }] of changes.entries()) {
    const host = lab.host(number);
    host.writeEtc("new.conf", `# Change ${index}\n${etc(host).replace(padding, "")}${tail}`);
    const tool = join(checkout, "apps/tools/bin/corosync-cluster.cjs");
    await host.run([process.execPath, tool, "apply", NEW_FILE, "--yes"], { timeoutMs: 60_000 });
    expect(lab.hosts.map((one) => etc(one).split("\n", 1)[0])).toEqual(Array(3).fill(`# Change ${index}`));
  }
}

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
      system: { accept_remote_config: "yes" },
      service: "@corosync/lock",
    });
    const peers = kind === "instances" ? lab.hosts.map(({ address }) => address) : [];
    const all: LabProcess[] = [];
    const start = async (host: Host, checkout: string) => {
      const directory = join(folder, `${kind}-${host.number}`);
      mkdirSync(directory, { recursive: true });
      if (kind === "daemons") await host.start("ts", { checkout }).waitForLog(/ready to provide service/);
      const client = clientCheckout(kind, host, checkout);
      all.push(host.spawn([process.execPath, MEMBER, client, directory, host.address, ...peers]));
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
    for (const [step, { number, checkout }] of restarts().entries()) {
      const host = lab.host(number);
      expect(await members[number - 1]!.kill("SIGTERM")).toMatchObject({ code: 0 });
      if (kind === "daemons") await host.node.stop();
      members[number - 1] = await start(host, checkout);
      await allWrite();
      if (kind === "daemons" && step === 0) await expectRollouts(lab);
    }

    const written = all.flatMap(acknowledged);
    for (const member of members) {
      const keys = new Set((await member.ask("keys", /^keys /)).split(" "));
      expect(written.filter((key) => !keys.has(key))).toEqual([]);
    }
  },
);

/** Makes a project that has the services' modules and the packages of a checkout, and returns its folder. */
function createProject(checkout: string): string {
  const project = mkdtempSync(join(folder, "project-"));
  symlinkSync(join(checkout, "node_modules"), join(project, "node_modules"));
  for (const [name, fields] of Object.entries(SERVICES))
    writeFileSync(
      join(project, `${name}.mjs`),
      `import { defineService } from "@corosync/service";
      export const service = defineService({
        name: "${name}", ${fields}, initial: () => new Set(),
        commands: { add: (state, value) => state.add(value).size },
        queries: { all: (state) => [...state] },
      });`,
    );
  return project;
}

const added = (name: string, { log }: LabProcess) =>
  log.lines.flatMap((line) => new RegExp(`^${name} acknowledged (.*)`).exec(line)?.[1] ?? []);
const ask = async (caller: LabProcess, line: string) =>
  JSON.parse((await caller.ask(line, /^answer /)).slice("answer ".length));

async function expectServes(name: string, callers: readonly LabProcess[]): Promise<void> {
  for (const caller of callers) {
    const wanted = added(name, caller).length + 20;
    await waitFor(() => expect(!caller.running || added(name, caller).length >= wanted).toBe(true));
    expect(caller.running, caller.log.text.slice(-3000)).toBe(true);
  }
}

it.each(["daemons", "instances"])(
  "%s with services are upgraded one by one under load, lose no command, and refuse a downgrade",
  { timeout: 600_000 },
  async (kind) => {
    await using lab = await createLab(3);
    const [oldProject, newProject] = [createProject(pinned), createProject(PRESENT)];
    const names = Object.keys(SERVICES);
    lab.writeConfig({
      transport: "knet",
      crypto: { cipher: "aes256", hash: "sha256" },
      votequorum: true,
      service: names.map((name) => join(oldProject, `${name}.mjs`)),
    });
    const peers = kind === "instances" ? lab.hosts.map(({ address }) => address) : [];
    const all: LabProcess[] = [];
    const startCaller = (host: Host, checkout: string) => {
      const directory = join(folder, `services-${kind}-${host.number}`);
      mkdirSync(directory, { recursive: true });
      const project = checkout === pinned ? oldProject : newProject;
      all.push(host.spawn([process.execPath, CALLER, project, directory, host.address, ...peers]));
      return all.at(-1)!;
    };
    const start = async (host: Host, checkout: string) => {
      if (kind === "daemons") await host.start("ts", { checkout }).waitForLog(/ready to provide service/);
      return startCaller(host, clientCheckout(kind, host, checkout));
    };
    const callers = await Promise.all(lab.hosts.map((host) => start(host, pinned)));
    const stop = async (host: Host) => {
      expect(await callers[host.number - 1]!.kill("SIGTERM")).toMatchObject({ code: 0 });
      if (kind === "daemons") expect(await host.node.stop()).toMatchObject({ code: 0 });
    };
    const startUpgraded = async (host: Host) => {
      const caller = await start(host, PRESENT);
      callers[host.number - 1] = caller;
      await waitFor(async () => expect(await ask(caller, "health")).toMatchObject({ ready: true }));
    };
    const expectProblems = (caller: LabProcess, problem: unknown) =>
      waitFor(async () =>
        expect((await ask(caller, "health")).services).toMatchObject([{ problem }, { problem }]),
      );
    const expectNoLoss = async () => {
      for (const name of names) {
        await expectServes(name, callers);
        const written = all.flatMap((caller) => added(name, caller));
        // A service that merges also answers before its node has met the others.
        for (const caller of callers)
          await waitFor(async () => {
            const values = new Set(await ask(caller, name));
            expect(written.filter((value) => !values.has(value))).toEqual([]);
          });
      }
    };

    await expectNoLoss();
    for (const host of lab.hosts) {
      await stop(host);
      await startUpgraded(host);
      // Nodes of different service formats treat each other as absent.
      const [upgraded, others] = [callers.slice(0, host.number), callers.slice(host.number)];
      await expectServes("strict", upgraded.length > others.length ? upgraded : others);
      await expectServes("loose", callers);
      for (const caller of others) await expectProblems(caller, expect.stringMatching(/format 6.*format 5/));
      for (const caller of upgraded)
        await expectProblems(caller, others.length > 0 ? expect.stringMatching(/format 5.*format 6/) : null);
    }
    await expectNoLoss();

    const first = lab.host(1);
    await stop(first);
    const downgraded =
      kind === "daemons" ? first.start("ts", { checkout: pinned }).process : startCaller(first, pinned);
    expect((await downgraded.exited).code).toBeGreaterThan(0);
    expect(downgraded.log.text + downgraded.errors.text).toMatch(
      /service_strict_\S+ in the state directory has format 6, which is from a newer release/,
    );
    await startUpgraded(first);
    await expectNoLoss();
  },
);

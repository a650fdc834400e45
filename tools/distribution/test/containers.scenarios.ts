/** The Dockerfiles and Compose files of the examples, on a real Docker engine. */

import { randomBytes } from "node:crypto";
import { chownSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LabProcess } from "@corosync/lab-process";
import { waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it, onTestFailed } from "vitest";
import { root } from "./build-distribution.ts";
import { DockerEngine } from "./containers/docker-engine.ts";

const BUILD_MS = 1_200_000;
const TEST = { timeout: 300_000 };
/** What a careful operator adds to each service. */
const LIMITS = { read_only: true, cap_drop: ["ALL"], mem_limit: "256m", memswap_limit: "256m", cpus: 0.25 };

let engine: DockerEngine;
beforeAll(async () => {
  engine = new DockerEngine();
  await engine.ready();
  await engine.importBaseImage(join(root, "examples/chat"));
}, BUILD_MS);
afterAll(() => engine.close(), BUILD_MS);

/** Builds an example before the tests of the current suite. @returns a function that runs Compose on it */
function example(name: string, services: readonly string[], environment: () => object) {
  let env: object;
  const limits = () => join(engine.folder, `${name}.json`);
  const compose = (...args: string[]) =>
    engine.run(
      ["docker-compose", "-f", join(root, "examples", name, "compose.yaml"), "-f", limits(), ...args],
      env,
    );
  beforeAll(async () => {
    env = environment();
    const limited = Object.fromEntries(services.map((service) => [service, LIMITS]));
    writeFileSync(limits(), JSON.stringify({ services: limited }));
    await compose("build");
  }, BUILD_MS);
  afterAll(() => compose("down", "--volumes"), BUILD_MS);
  return compose;
}

/** Checks that the limits are in force, and that no container has failed and been restarted. */
async function expectLimitedAndNeverRestarted(compose: ReturnType<typeof example>): Promise<void> {
  const ids = (await compose("ps", "--all", "--quiet")).trim().split("\n");
  const HostConfig = { ReadonlyRootfs: true, CapDrop: ["ALL"], Memory: 256 * 2 ** 20, NanoCpus: 0.25e9 };
  expect(JSON.parse(await engine.run(["docker", "inspect", ...ids]))).toMatchObject(
    Array(3).fill({ HostConfig, RestartCount: 0, State: { Running: true, OOMKilled: false } }),
  );
}

function printLogsOnFailure(compose: ReturnType<typeof example>): void {
  onTestFailed(async () => console.error(await compose("logs", "--tail", "40")));
}

describe("the chat", TEST, () => {
  const PORTS = [8081, 8082, 8083];
  const secret = () => randomBytes(32).toString("base64");
  const SERVICES = ["chat-0", "chat-1", "chat-2"];
  const env = { CLUSTER_SECRET: secret(), COOKIE_SECRET: secret() };
  const compose = example("chat", SERVICES, () => env);
  let client: LabProcess;
  beforeAll(() => {
    client = engine.spawn([process.execPath, join(import.meta.dirname, "containers/chat-client.mjs")]);
  });
  afterAll(() => client?.kill());

  /** `lost` takes the longer the more accounts there are, because the chat hashes a password for each. */
  const call = async (...command: unknown[]) => JSON.parse(await client.ask(JSON.stringify(command), /./));
  const untilReady = () => waitFor(async () => expect(await call("ready", PORTS)).not.toContain(false));
  /** Writes on one instance while `fault` happens, and until the three writes after it. */
  const expectWritesDuring = async (fault: () => Promise<unknown>, port = PORTS[0]) => {
    await call("write", port);
    await fault();
    expect(new Set(await call("stop"))).toEqual(new Set([204]));
  };
  const expectNothingLost = async (port = PORTS[2]) => {
    await untilReady();
    expect(await call("lost", port)).toEqual([]);
    await expectLimitedAndNeverRestarted(compose);
  };

  it("starts with a read-only root, 256 MB and a quarter of a processor", async () => {
    printLogsOnFailure(compose);
    await compose("up", "--detach");
    await untilReady();
    await expectLimitedAndNeverRestarted(compose);
  });

  it.for([
    ["kill", "start"],
    ["pause", "unpause"],
  ])("goes on after `%s`, and the instance catches up after `%s`", async ([fault, remedy]) => {
    printLogsOnFailure(compose);
    await expectWritesDuring(() => compose(fault!, "chat-2"));
    await compose(remedy!, "chat-2");
    await expectNothingLost();
  });

  it("keeps its accounts through `up --force-recreate`", async () => {
    printLogsOnFailure(compose);
    await compose("up", "--detach", "--force-recreate");
    await expectNothingLost(PORTS[1]);
  });

  it("keeps its accounts through `down` and `up`", async () => {
    printLogsOnFailure(compose);
    await compose("down");
    await compose("up", "--detach");
    await expectNothingLost(PORTS[0]);
  });

  it("changes its secret by two rounds of restarts, while every write succeeds", async () => {
    printLogsOnFailure(compose);
    const newSecret = secret();
    for (const secrets of [`${newSecret},${env.CLUSTER_SECRET}`, newSecret]) {
      env.CLUSTER_SECRET = secrets;
      for (const [index, service] of SERVICES.entries()) {
        const restart = () => compose("up", "--detach", service).then(untilReady);
        await expectWritesDuring(restart, PORTS.at(index - 1));
        expect(await compose("exec", "-T", service, "printenv", "CLUSTER_SECRET")).toBe(`${secrets}\n`);
      }
    }
    await expectNothingLost();
  });
});

describe("the daemon", TEST, () => {
  const compose = example("daemon-container", ["node-1", "node-2", "node-3"], () => {
    const AUTHKEY = join(engine.folder, "authkey");
    writeFileSync(AUTHKEY, randomBytes(256), { mode: 0o400 });
    chownSync(AUTHKEY, 1000, 1000);
    return { AUTHKEY };
  });
  /** The tool fails unless the node is quorate. */
  const untilMembers = (count: number, service = "node-1") =>
    waitFor(async () => {
      const status = await compose("exec", "-T", service, "corosync-quorumtool", "-s");
      expect(status).toMatch(new RegExp(`^Nodes: +${count}$`, "m"));
    });
  const expectAllMembers = async () => {
    await untilMembers(3, "node-3");
    await expectLimitedAndNeverRestarted(compose);
  };

  it("forms a ring with a read-only root, 256 MB and a quarter of a processor", async () => {
    printLogsOnFailure(compose);
    await compose("up", "--detach");
    await expectAllMembers();
  });

  it.for([
    ["kill", "start"],
    ["pause", "unpause"],
  ])("keeps its quorum after `%s`, and the node rejoins after `%s`", async ([fault, remedy]) => {
    printLogsOnFailure(compose);
    await compose(fault!, "node-3");
    await untilMembers(2);
    await compose(remedy!, "node-3");
    await expectAllMembers();
  });

  it("forms its ring again after `up --force-recreate`, and after `down` and `up`", async () => {
    printLogsOnFailure(compose);
    await compose("up", "--detach", "--force-recreate");
    await expectAllMembers();
    await compose("down");
    await compose("up", "--detach");
    await expectAllMembers();
  });
});

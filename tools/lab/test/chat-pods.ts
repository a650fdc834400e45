import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { expect } from "vitest";
import { execute } from "../src/execute.ts";
import { createLab, type Lab, type LabProcess } from "../src/index.ts";
import { Names } from "./host-names.ts";

const ROOT = resolve(import.meta.dirname, "../../..");
const chatFile = (name: string) => readFileSync(join(ROOT, "examples/chat", name), "utf8");
const PODS = [0, 1, 2, 3, 4];
const CLIENT_HOST = PODS.length + 1;

/** Answers each line `[id, url, body]` with the id and the status of that request. */
const HTTP_CLIENT = `
  require("node:readline").createInterface({ input: process.stdin }).on("line", async (line) => {
    const [id, url, body] = JSON.parse(line);
    const post = body && { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    const response = await fetch(url, { ...post, signal: AbortSignal.timeout(10000) }).catch(() => null);
    await response?.arrayBuffer().catch(() => null);
    console.log(id, response?.status ?? 0);
  });`;

/** The chat's StatefulSet as processes in network namespaces, with the environment of its image and of its manifest. */
export class ChatPods implements AsyncDisposable {
  /** The pods to which the Service sends requests. */
  readonly endpoints = new Set<number>();
  readonly running = new Map<number, LabProcess>();
  /** Overrides the manifest's environment in the pods that start afterwards. */
  readonly env: Record<string, string> = {};
  readonly #client: LabProcess;
  readonly #requests = new Set<Promise<unknown>>();
  #lastId = 0;
  #lastAddress = 100;

  private constructor(
    readonly lab: Lab,
    readonly names: Names,
  ) {
    this.#client = lab.host(CLIENT_HOST).spawn([process.execPath, "-e", HTTP_CLIENT]);
  }

  static async open(): Promise<ChatPods> {
    const lab = await createLab(CLIENT_HOST);
    const pods = new ChatPods(lab, await Names.mount(lab, (host) => `chat-${host - 1}.chat-peers`));
    await pods.scale(3);
    await pods.ready();
    return pods;
  }

  async scale(count: number): Promise<void> {
    await Promise.all([...this.running.keys()].filter((pod) => pod >= count).map((pod) => this.stop(pod)));
    for (const pod of PODS.slice(0, count)) if (!this.running.has(pod)) await this.start(pod);
    this.updateDns();
  }

  /** Until this is called, DNS gives the addresses that the pods had before. */
  updateDns(): void {
    this.names.publish([...this.running.keys()].map((pod) => pod + 1));
  }

  /** Starts a pod at a new address. */
  async start(pod: number): Promise<void> {
    await this.names.move(pod + 1, ++this.#lastAddress);
    const server = [process.execPath, join(ROOT, "examples/chat/server.mjs")];
    const named = ["unshare", "--uts", "sh", "-c", `hostname chat-${pod} && exec "$@"`, "sh"];
    this.running.set(
      pod,
      this.lab.host(pod + 1).spawn([...named, ...this.#env(pod), ...server], `chat-${pod}`),
    );
  }

  async stop(pod: number): Promise<void> {
    this.endpoints.delete(pod);
    await Promise.all(this.#requests);
    expect(await this.running.get(pod)!.kill("SIGTERM")).toEqual({ code: 0, signal: null });
    this.running.delete(pod);
  }

  loseVolume(pod: number): void {
    rmSync(join(this.lab.host(pod + 1).directory, "lib", "store-default"), { recursive: true });
  }

  async ready(): Promise<void> {
    for (const pod of this.running.keys()) {
      const describe = () => `chat-${pod}: ${this.running.get(pod)!.errors.lines.join("\n")}`;
      await waitFor(async () => expect(await this.request(pod, "ready"), describe()).toBe(200));
      this.endpoints.add(pod);
    }
  }

  async rollOut(): Promise<void> {
    for (const pod of [...this.running.keys()].sort().reverse()) {
      await this.stop(pod);
      await this.start(pod);
      await this.ready();
    }
  }

  /** Resolves with the status, or with 0 if there is no answer. */
  async request(pod: number, path: string, body?: object): Promise<number> {
    const id = ++this.#lastId;
    const url = `http://${this.names.addresses.get(pod + 1)}:8080/${path}`;
    const answer = this.#client.ask(JSON.stringify([id, url, body]), new RegExp(`^${id} `));
    this.#requests.add(answer);
    return Number((await answer.finally(() => this.#requests.delete(answer))).split(" ")[1]);
  }

  /** Writes through the ready pods, and probes them, for as long as `work` takes. A logout is one write. */
  async underLoad(work: () => Promise<unknown>) {
    const seen = { requests: 0, failed: 0, unready: 0, longestMs: 0 };
    let isDone = false;
    const load = async () => {
      // biome-ignore lint/plugin: paces the load
      for (; !isDone; await sleep(100)) {
        const pod = [...this.endpoints][seen.requests++ % this.endpoints.size]!;
        const startMs = performance.now();
        const [write, ready] = await Promise.all([
          this.request(pod, "logout", {}),
          this.request(pod, "ready"),
        ]);
        seen.longestMs = Math.max(seen.longestMs, Math.round(performance.now() - startMs));
        seen.failed += Number(write !== 204);
        seen.unready += Number(ready !== 200);
      }
    };
    const working = work().finally(() => {
      isDone = true;
    });
    await Promise.all([load(), working]);
    return seen;
  }

  /** Runs the block of the chat's README that has this name. */
  async follow(name: string): Promise<void> {
    const [, block] = new RegExp(`\`\`\`sh ${name}\n(.*?)\n\`\`\``, "s").exec(chatFile("README.md"))!;
    for (const line of block!.split("\n")) {
      const replicas = /^kubectl scale statefulset chat --replicas=(\d)$/.exec(line)?.[1];
      if (replicas !== undefined) await this.scale(Number(replicas));
      else if (line === "kubectl rollout status statefulset chat") await this.ready();
      else await this.shell(line);
    }
  }

  /** Runs a script on the operator's machine, in which `kubectl exec` works. */
  shell(script: string): Promise<string> {
    const directory = join(this.lab.host(CLIENT_HOST).directory, "work");
    mkdirSync(directory, { recursive: true });
    const cases = PODS.map(
      (pod) =>
        `chat-${pod}) ${this.lab
          .host(pod + 1)
          .enter(this.#env(pod))
          .join(" ")} "$@";;`,
    );
    const kubectl = `kubectl() {
      test $1 = exec; shift
      if test $1 = -i; then shift; fi
      pod=$1; shift 2
      case $pod in ${cases.join(" ")} *) false;; esac
    }`;
    return execute("sh", ["-ec", `cd ${directory}\n${kubectl}\n${script}`], { timeoutMs: 120_000 });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.lab.teardown();
  }

  #env(pod: number): string[] {
    const image = [...chatFile("Dockerfile").matchAll(/^ENV (.*)/gm)].flatMap(([, line]) => line!.split(" "));
    const manifest = [...chatFile("kubernetes.yaml").matchAll(/{ name: (\w+), value: "(.*)" }/g)];
    const secret = "a-secret-for-tests-which-is-long-enough";
    const own = { CLUSTER_SECRET: secret, COOKIE_SECRET: secret, ...this.env };
    const variables = [...image, ...manifest.map(([, name, value]) => `${name}=${value}`)].map((variable) =>
      variable
        .replace("$(POD_NAME)", `chat-${pod}`)
        .replace("/var/lib/chat", "/var/lib/corosync")
        .replace("/app/", `${ROOT}/`)
        .replace("$PATH", process.env["PATH"]!),
    );
    return ["env", ...variables, ...Object.entries(own).map(([name, value]) => `${name}=${value}`)];
  }
}

import { setTimeout as pause } from "node:timers/promises";
import { compileCProgram, type DaemonKind, type DaemonNode, type Lab, loggedAtMs } from "@corosync/lab";
import { clientCommand, REAL_TIME } from "../client-command.ts";
import { median } from "../sample-table.ts";
import { rotationTimes, type TokenArrival, tokenArrivals } from "./token-rotations.ts";

const RING_LIMIT_MS = 180_000;
/** The host whose traffic is watched and whose client loads the ring. */
const WATCHED_HOST = 1;

export interface Contender {
  readonly kind: DaemonKind;
  /** Whether our daemon is started with real-time priority instead of raising its priority itself, as C does. */
  readonly realTime: boolean;
}

/** One kind of daemon on the hosts of a lab; times in milliseconds. */
export class RingCluster implements AsyncDisposable {
  readonly #members: readonly number[];
  readonly #lab: Lab;
  readonly #contender: Contender;

  constructor(lab: Lab, contender: Contender, tokenTimeoutMs: number) {
    this.#lab = lab;
    this.#contender = contender;
    this.#members = lab.numbers;
    lab.writeConfig({ realTime: true, tokenTimeoutMs });
  }

  /** Host of the node that fails, leaves and comes back. */
  get last(): number {
    return this.#members.length;
  }

  get others(): readonly number[] {
    return this.#members.slice(0, -1);
  }

  /** @returns when the daemons were started, when the last of them was up, when the last had the ring */
  async startAll(): Promise<{ startedMs: number; upMs: number; formedMs: number }> {
    const startedMs = Date.now();
    for (const number of this.#members) this.start(number);
    const formedMs = await this.formed(this.#members);
    return { startedMs, upMs: Math.max(...this.#members.map((number) => this.upMs(number))), formedMs };
  }

  start(number: number): void {
    const { kind, realTime } = this.#contender;
    const priority = realTime && kind === "ts" ? REAL_TIME : {};
    this.#lab.host(number).start(kind, priority);
  }

  /** The time at which the daemon logged that its network interface is up, just before its first packet. */
  upMs(number: number): number {
    const line = this.node(number).log.lines.find((text) => / The network interface .* is now up/.test(text));
    if (line === undefined) throw new Error(`host ${number}: no line about the interface`);
    return loggedAtMs(line);
  }

  /** Waits until these nodes form a ring, and returns the time at which the last of them formed it. */
  async formed(members: readonly number[]): Promise<number> {
    const rings = await this.#lab.waitForRing(members, RING_LIMIT_MS);
    return Math.max(...rings.map(({ formedAtMs }) => formedAtMs));
  }

  /** Rings formed so far, as the watched node knows them. */
  get ringCount(): number {
    return this.node(WATCHED_HOST).ring.formedCount;
  }

  node(number: number): DaemonNode {
    return this.#lab.node(number);
  }

  /** Measures the median latency of single messages on an idle ring, with the same C client for both daemons. */
  async idleLatency(count: number, pauseMs: number): Promise<number> {
    const client = await clientCommand("c", "cpg-latency");
    const args = ["--count", String(count), "--interval", String(pauseMs)];
    const timeoutMs = count * pauseMs + RING_LIMIT_MS;
    const output = await this.#lab.host(WATCHED_HOST).run([...client, ...args], { timeoutMs });
    return median(/^latency (.*)$/m.exec(output)?.[1]?.split(" ").map(Number) ?? []) / 1000;
  }

  /**
   * The rotation time while clients on the first hosts send as fast as they can; undefined when the ring
   * was lost for all that time.
   */
  async loaded(senders: number, sizeBytes: number, seconds: number): Promise<number | undefined> {
    const client = await clientCommand(this.#contender.kind, "cpg-bench");
    // Allow time for the clients to start, so that all of them are sending in the last second.
    const totalSeconds = seconds + (senders - 1) * 0.5;
    const args = ["--size", String(sizeBytes), "--seconds", String(totalSeconds)];
    const timeoutMs = totalSeconds * 1000 + RING_LIMIT_MS;
    let firstEndMs = Number.POSITIVE_INFINITY;
    const arrivals = await this.#watchTokens(async () => {
      const runs = this.#members.slice(0, senders).map(async (number) => {
        await this.#lab.host(number).run([...client, ...args], { timeoutMs });
        firstEndMs = Math.min(firstEndMs, Date.now());
      });
      await Promise.all(runs);
    });
    const fromMs = firstEndMs - seconds * 1000;
    const rotations = rotationTimes(arrivals, fromMs, firstEndMs);
    return rotations.length === 0 ? undefined : median(rotations);
  }

  /** Runs something while the tokens that arrive at the watched host are recorded. */
  async #watchTokens(action: () => Promise<void>): Promise<TokenArrival[]> {
    const { identity } = this.#lab;
    const watch = this.#lab.spawnAtSwitch(
      [
        await compileCProgram("token-watch"),
        ...["--interface", identity.portName(WATCHED_HOST)],
        ...["--address", identity.address(WATCHED_HOST)],
      ],
      "token-watch",
    );
    try {
      await watch.waitForLog(/^ready$/);
      await action();
      watch.endInput();
      const { code } = await watch.waitForExit("the end of its input");
      if (code !== 0) throw new Error(`token-watch: ${watch.errors.tail()}`);
      return tokenArrivals(watch.log.lines);
    } finally {
      watch.endInput();
    }
  }

  /** Lets the cluster settle. The pause is random, so that the idle token may be anywhere in its cycle. */
  async settle(): Promise<void> {
    await pause(500 + Math.random() * 300);
  }

  /** Kills the daemons and removes what killed daemons leave. */
  async [Symbol.asyncDispose](): Promise<void> {
    const nodes = this.#lab.hosts.flatMap((host) => host.nodes).filter((node) => node.process.running);
    await Promise.all(nodes.map((node) => node.kill("SIGKILL")));
    for (const host of this.#lab.hosts) await host.run(["find", "/dev/shm", "-mindepth", "1", "-delete"]);
  }
}

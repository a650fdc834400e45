import {
  type ConfigOptions,
  compileCProgram,
  createLab,
  type DaemonKind,
  type DaemonNode,
  type DaemonOptions,
  type FileSystemLoad,
  type Host,
  type Lab,
  runFileSystemLoad,
} from "@corosync/lab";
import { clientCommand, REAL_TIME, ratesIn } from "./client-command.ts";
import { processorMs } from "./processor-time.ts";

const NODE_COUNT = 3;
const WARMUP_SECONDS = 0.3;
/** The client runs on this host, as cpgbench runs on one node. */
const SENDER_HOST = 1;
/** The size of the state that pmxcfs sends to a node that was away. */
const STATE_BYTES = 16 * 1024 * 1024;

export interface BenchClusterOptions {
  /** Real-time priority for our daemons. Default false; C's daemons have it in any case. */
  readonly realTime?: boolean;
  readonly totem?: Readonly<Record<string, string>>;
  /** Loads our daemons with the C program as well. Default false. */
  readonly cClient?: boolean;
  /** Default: udpu, without encryption. */
  readonly network?: Pick<ConfigOptions, "transport" | "crypto" | "votequorum">;
  /** Another built checkout, whose daemons run instead of this one's. */
  readonly checkout?: string;
  /** Options of the sending node's daemon, for example to profile it. */
  readonly sender?: DaemonOptions;
}

/** The cluster on which C programs are compared. */
export const C_CLIENT_CLUSTER: BenchClusterOptions = {
  cClient: true,
  network: { transport: "knet", crypto: { cipher: "aes256", hash: "sha256" }, votequorum: true },
};

/** A span of time by the monotonic clock, in microseconds. */
export interface ClockSpan {
  readonly fromMicroseconds: number;
  readonly toMicroseconds: number;
}

export interface Measurement {
  readonly messagesPerSecond: number;
  /** CPU time of the sending node's daemon for one message, user and kernel, warm-up included. */
  readonly senderCpuMicroseconds: number;
  /** The time during which the client was measuring, estimated from outside the client. */
  readonly span: ClockSpan;
}

/** Three daemons of one kind in three namespaces and the client that loads them. */
export class BenchCluster implements AsyncDisposable {
  readonly #lab: Lab;
  /** The kind of the clients that load it. */
  readonly #clientKind: DaemonKind;

  private constructor(
    readonly kind: DaemonKind,
    lab: Lab,
    clientKind: DaemonKind,
  ) {
    this.#lab = lab;
    this.#clientKind = clientKind;
  }

  static async start(kind: DaemonKind, options: BenchClusterOptions = {}): Promise<BenchCluster> {
    const clientKind = options.cClient === true ? "c" : kind;
    // Compile the client before the daemons start.
    await clientCommand(clientKind, "cpg-bench");
    const lab = await createLab(NODE_COUNT);
    try {
      // Each daemon runs at its default real-time priority: C is much slower without it.
      lab.writeConfig({ ...options.network, realTime: true, totem: options.totem ?? {} });
      const everywhere: DaemonOptions = {
        ...(options.realTime === true && kind === "ts" && REAL_TIME),
        ...(options.checkout !== undefined && { checkout: options.checkout }),
      };
      for (const host of lab.hosts) {
        host.start(kind, { ...everywhere, ...(host.number === SENDER_HOST ? options.sender : {}) });
      }
      await lab.waitForRing();
      return new BenchCluster(kind, lab, clientKind);
    } catch (error) {
      await lab.teardown();
      throw error;
    }
  }

  get sender(): DaemonNode {
    return this.#lab.node(SENDER_HOST);
  }

  host(number: number): Host {
    return this.#lab.host(number);
  }

  /**
   * Runs the client once on each sending node, with messages of one size. The rate is the sum over all senders; the CPU
   * time is that of the first sender's daemon.
   */
  async measure(sizeBytes: number, seconds: number, senders = 1): Promise<Measurement> {
    const args = `--size ${sizeBytes} --seconds ${seconds} --warmup ${WARMUP_SECONDS}`.split(" ");
    const cpuBeforeMs = processorMs([this.sender]);
    const timeoutMs = (seconds + WARMUP_SECONDS) * 1000 + 30_000;
    const hosts = this.#lab.hosts.slice(0, senders);
    const client = await clientCommand(this.#clientKind, "cpg-bench");
    const outputs = await Promise.all(hosts.map((host) => host.run([...client, ...args], { timeoutMs })));
    const end = monotonicMicroseconds();
    const cpuMs = processorMs([this.sender]) - cpuBeforeMs;
    const messagesPerSecond = outputs.flatMap(ratesIn).reduce((sum, [, rate]) => sum + rate, 0);
    const messageCount = messagesPerSecond * (seconds + WARMUP_SECONDS);
    return {
      messagesPerSecond,
      senderCpuMicroseconds: (cpuMs / messageCount) * 1000,
      span: { fromMicroseconds: end - seconds * 1e6, toMicroseconds: end },
    };
  }

  /**
   * Measures how long each message takes to return to its sender, in microseconds, at `rate` messages a second.
   * @param clientKind whether a C program or a Node program sends; both kinds of daemon serve both
   * @param host the number of the host on which it runs
   */
  async latencies(
    clientKind: DaemonKind,
    rate: number,
    seconds: number,
    host = SENDER_HOST,
  ): Promise<number[]> {
    const client = await clientCommand(clientKind, "cpg-latency");
    const warmupCount = Math.ceil(rate * WARMUP_SECONDS);
    const count = warmupCount + Math.ceil(rate * seconds);
    const args = ["--count", String(count), "--interval", String(1000 / rate)];
    // A message that takes longer than the interval holds up the next one.
    const timeoutMs = (count / rate) * 1000 + 30_000;
    const output = await this.#lab.host(host).run([...client, ...args], { timeoutMs });
    const line = /^latency (.+)$/m.exec(output);
    if (line === null) throw new Error(`the latency client printed no result: ${output}`);
    return line[1]!.split(" ").slice(warmupCount).map(Number);
  }

  /** Runs the load of pmxcfs, with a process on every node and the writer on `host`. */
  async measureFileSystem(
    host: number,
    load: FileSystemLoad,
  ): Promise<{ filesPerSecond: number; writesPerSecond: number }> {
    const { written } = await runFileSystemLoad(this.#lab.hosts, this.#lab.host(host), load);
    const rates = new Map(ratesIn(written));
    return { filesPerSecond: rates.get("files")!, writesPerSecond: rates.get("writes")! };
  }

  /** Returns the files per second at which pmxcfs sends its state from the sending node. */
  async measureStateTransfer(fileBytes: number): Promise<number> {
    const load = { files: STATE_BYTES / fileBytes, fileBytes, seconds: 0 };
    return (await this.measureFileSystem(SENDER_HOST, load)).filesPerSecond;
  }

  /** Returns the calls per second of an operation of request-bench, with a value of 4 bytes, on the sending node. */
  async measureRequests(operation: string, seconds: number): Promise<number> {
    const input = [WARMUP_SECONDS, seconds].map((duration) => `${operation} 4 ${duration}\n`).join("");
    const output = await this.host(SENDER_HOST).run([await compileCProgram("request-bench")], { input });
    return ratesIn(output).at(-1)![1];
  }

  /** Shuts the sending daemon down cleanly, so that it writes its exit output, such as a CPU profile. */
  async stopSender(): Promise<void> {
    await this.sender.stop();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#lab.teardown();
  }
}

function monotonicMicroseconds(): number {
  return Number(process.hrtime.bigint() / 1000n);
}

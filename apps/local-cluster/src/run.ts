import { daemonEntryPath } from "@corosync/daemon";
import { shellWord } from "@corosync/support";
import { joinChat } from "./chat.ts";
import { createClusterFolder } from "./cluster-folder.ts";
import { ClusterPage } from "./cluster-page.ts";
import type { LocalClusterArguments } from "./command-line.ts";
import { demonstrate, isBurst } from "./demonstration.ts";
import { type EventKind, eventLine } from "./event-line.ts";
import { numbersTo } from "./line-command.ts";
import { describeServices } from "./loaded-services.ts";
import { LocalCluster } from "./local-cluster.ts";
import { OrderCheck, type Verdict } from "./order-check.ts";
import { ProgramCopies } from "./program-copies.ts";
import { Prompt } from "./prompt.ts";

/** Runs a cluster until the user quits or the time is up. @returns the exit code */
export async function runLocalCluster(args: LocalClusterArguments, signal: AbortSignal): Promise<number> {
  const folder = await createClusterFolder(args.nodes, args.keep, args.services);
  // Also remove the folder when a second signal ends the process at once.
  const remove = () => folder.remove();
  if (!args.keep) process.once("exit", remove);
  try {
    return await runIn(folder.path, folder.nodes, args, signal);
  } finally {
    process.off("exit", remove);
    if (!args.keep) folder.remove();
  }
}

async function runIn(
  path: string,
  layouts: Awaited<ReturnType<typeof createClusterFolder>>["nodes"],
  args: LocalClusterArguments,
  signal: AbortSignal,
): Promise<number> {
  const colours = process.stdout.isTTY && process.env["NO_COLOR"] === undefined;
  let print: (line: string) => void = (line) => process.stdout.write(`${line}\n`);
  const event = (node: number | null, kind: EventKind, text: string) =>
    print(eventLine({ timeMs: Date.now(), node, kind, text }, colours));

  const check = new OrderCheck(numbersTo(args.nodes));
  const gathering = new Gathering(args.nodes);
  const programs = args.run === null ? null : await ProgramCopies.prepare(args.run, args.nodes, event);
  const cluster = new LocalCluster({
    layouts,
    daemonEntryPath,
    hasServices: args.services.length > 0,
    join: joinChat,
    event,
    delivered: (node, from, text) => {
      if (args.seconds !== null) check.delivered(node, text);
      if (!isBurst(text)) event(node, "message", `node ${from} says: ${text}`);
    },
    groupChanged: (node, nodes) => gathering.changed(node, nodes),
    started: (layout) => programs?.start(layout),
    ended: ({ number }) => programs?.end(number),
  });
  const killNow = () => {
    programs?.endAll();
    cluster.killNow();
  };
  process.once("exit", killNow);
  const page = new ClusterPage(layouts.map(({ socketDirectory }) => socketDirectory));
  try {
    event(null, "start", `${args.nodes} nodes, encrypted; files in ${path}`);
    await cluster.start();
    for (const { number, socketDirectory } of layouts)
      event(
        number,
        "start",
        `to connect your own programs, set COROSYNC_SOCKET_DIR=${shellWord(socketDirectory)}`,
      );
    for (const text of await describeServices(layouts[0]!.socketDirectory, args.services))
      event(null, "start", text);
    event(null, "start", `watch the cluster in a browser: ${await page.listen()}`);
    if (args.seconds === null) {
      const prompt = new Prompt(cluster);
      print = (line) => prompt.print(line);
      prompt.print("Type a line to multicast it, or help.");
      await prompt.run(signal);
      return 0;
    }
    const durationMs = args.seconds * 1000;
    const verdict = await demonstrate({
      cluster,
      check,
      durationMs,
      gathered: gathering.done,
      signal,
      event,
    });
    event(null, "check", `${verdict.passed ? "PASSED" : "FAILED"}: ${verdict.text}`);
    return exitCode(verdict);
  } finally {
    page.close();
    programs?.endAll();
    await cluster.close();
    process.off("exit", killNow);
  }
}

function exitCode(verdict: Verdict): number {
  return verdict.passed ? 0 : 1;
}

/** Waits until every node sees every node in the group. */
class Gathering {
  readonly done: Promise<void>;
  readonly #complete = new Set<number>();
  readonly #nodeCount: number;
  #resolve: () => void = () => undefined;

  constructor(nodeCount: number) {
    this.#nodeCount = nodeCount;
    this.done = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  changed(node: number, nodes: readonly number[]): void {
    if (new Set(nodes).size === this.#nodeCount) this.#complete.add(node);
    else this.#complete.delete(node);
    if (this.#complete.size === this.#nodeCount) this.#resolve();
  }
}

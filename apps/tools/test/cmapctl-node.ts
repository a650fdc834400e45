import { CsError, connect } from "@corosync/client";
import { createCmapEngine } from "@corosync/cmap";
import { StatisticsMap } from "@corosync/cmap/internal";
import { Icmap, type IcmapValue } from "@corosync/icmap";
import { bigValue, type IcmapNumberType, numberValue, stringValue } from "@corosync/icmap/internal";
import { readBounded } from "@corosync/support/system";
import { runCmapctl } from "../src/cmapctl/corosync-cmapctl.ts";
import { checkedOutput } from "./json-lines.ts";
import { SingleNode } from "./single-node.ts";

/** The value of a printed line, `KEY (TYPE) = VALUE`. */
function printedValue(type: string, text: string): IcmapValue {
  if (type === "str") return stringValue(text);
  if (type === "u64" || type === "i64") return bigValue(type, BigInt(text));
  return numberValue(type as IcmapNumberType, Number(text));
}

function printed(stdout: string): [key: string, value: IcmapValue][] {
  return stdout
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [, key, type, text] = /^(\S+) \((\w+)\)(?: = (.*))?$/.exec(line)!;
      return [key!, printedValue(type!, text ?? "")];
    });
}

/** A node with the keys that C printed. */
export async function nodeWith(icmap: string, stats: string): Promise<SingleNode> {
  const map = new Icmap();
  const statistics = new StatisticsMap();
  for (const [key, value] of printed(stats)) statistics.add(key, { type: value.type, read: () => value });
  const node = await SingleNode.start({ services: [createCmapEngine({ statistics })], map });
  await node.executive.ready;
  // Overwrite or remove the keys that the node created itself.
  const keys = printed(icmap);
  const names = new Set(keys.map(([key]) => key));
  for (const key of [...map.keys()]) if (!names.has(key)) map.delete(key);
  for (const [key, value] of keys) map.set(key, value);
  return node;
}

interface Scenario {
  readonly files?: Record<string, string>;
  readonly stdin?: string;
  /** Ends a tracking. */
  readonly quit?: AbortSignal;
  readonly onStdout?: (text: string) => void;
}

/** Runs the program against a node. A number in place of the node makes connecting fail with that error. */
export async function run(argv: readonly string[], node: SingleNode | number, scenario: Scenario = {}) {
  let stdout = "";
  let stderr = "";
  const exit = await runCmapctl(argv, {
    stdout: (bytes) => {
      stdout += Buffer.from(bytes).toString("latin1");
      scenario.onStdout?.(stdout);
    },
    stderr: (text) => {
      stderr += text;
    },
    connect: () =>
      typeof node === "number"
        ? Promise.reject(new CsError(node, "connect"))
        : connect({ socketDirectory: node.socketDirectory, services: ["cmap"] }),
    readFile: (path, maxBytes) => {
      const content = scenario.files?.[path];
      return content === undefined ? readBounded(path, maxBytes) : Promise.resolve(Buffer.from(content));
    },
    readStdin: () => Promise.resolve(Buffer.from(scenario.stdin ?? "", "latin1")),
    quit: () => scenario.quit ?? AbortSignal.abort(),
  });
  return { exit, stdout: checkedOutput("corosync-cmapctl", argv, stdout), stderr };
}

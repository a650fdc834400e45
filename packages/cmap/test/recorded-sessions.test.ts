import { readFileSync } from "node:fs";
import { protocol, type Statistic, StatisticsMap } from "@corosync/cmap/internal";
import { requestHeader } from "@corosync/engine";
import { responseError } from "@corosync/engine/internal";
import { bigValue, numberValue, stringValue } from "@corosync/icmap/internal";
import { describe, expect, it } from "vitest";
import { CmapNode, type CmapTestClient } from "./cmap-node.ts";

interface Recorded {
  dir: "request" | "response" | "event";
  message: string;
  hex: string;
  canonical_hex?: string;
  decoded: { error: number; iter_handle?: string; track_handle?: string; key_name?: { value: string } };
}

const sessions = new Map<string, Recorded[]>(
  JSON.parse(readFileSync(new URL("./vectors/ipc-cmap.json", import.meta.url), "utf8")).sets.map(
    ({ name, messages }: { name: string; messages: Recorded[] }) => [name, messages],
  ),
);

/** Creates a node with those keys of the recorded cluster that the sessions use. */
function recordedNode(statistics = new StatisticsMap()): CmapNode {
  const node = new CmapNode({ statistics });
  node.map.setNumber("totem.version", "u32", 2);
  node.map.setString("totem.transport", "udpu");
  node.map.setNumber("nodelist.node.0.nodeid", "u32", 1);
  node.map.counter("runtime.services.votequorum.1.rx");
  return node;
}

/** Replays a session against the engine. Each response and event must match C's, except for the handles. */
class Replay {
  readonly handles = new Map<string, bigint>();
  readonly differences: string[] = [];
  #response: Uint8Array = new Uint8Array(0);

  constructor(readonly client: CmapTestClient) {}

  play(messages: readonly Recorded[], between: (index: number) => void = () => {}): void {
    messages.forEach((message, index) => {
      between(index);
      if (message.dir === "request") this.#response = this.client.responseTo(this.#withHandle(message));
      else if (message.dir === "response") this.#compare(index, message, this.#response);
    });
    const reported = this.client.events.map((span) => hex(span.copy()));
    expect(reported).toEqual(messages.filter(({ dir }) => dir === "event").map(wanted));
  }

  #compare(index: number, message: Recorded, response: Uint8Array): void {
    const { error, iter_handle, track_handle } = message.decoded;
    const handle = iter_handle ?? track_handle;
    if (error === 1 && handle !== undefined && response.length === 32) {
      this.handles.set(handle, protocol.handleResponse.decode(response).handle);
      expect(responseError(response)).toBe(1);
      return;
    }
    // In an error response only the header is meaningful.
    const same =
      error === 1
        ? hex(response) === wanted(message)
        : responseError(response) === error && response.length === message.hex.length / 2;
    if (!same) this.differences.push(`${index} ${message.message}: ${responseError(response)} for ${error}`);
  }

  #withHandle({ hex: text, decoded }: Recorded): Uint8Array {
    const bytes = Uint8Array.from(Buffer.from(text, "hex"));
    const handle = decoded.iter_handle ?? decoded.track_handle;
    if (handle !== undefined)
      new DataView(bytes.buffer).setBigUint64(16, this.handles.get(handle) ?? 0n, true);
    expect(requestHeader.decode(bytes).size).toBe(bytes.length);
    return bytes;
  }
}

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const wanted = (message: Recorded) => message.canonical_hex ?? message.hex;

describe("sessions recorded with the C daemon, replayed against our engine", () => {
  it.each(["cmap-track", "cmap-track-err", "cmap-map-bad", "insync-cmap"])("%s", (name) => {
    const replay = new Replay(recordedNode().client());
    replay.play(sessions.get(name)!);
    expect(replay.differences).toEqual([]);
  });

  it("cmap-basic, except that a value without a type is none", () => {
    const messages = sessions.get("cmap-basic")!;
    const replay = new Replay(recordedNode().client());
    replay.play(messages);
    expect(replay.differences).toEqual([expect.stringMatching(/^\d+ set: 7 for 1$/)]);
    const index = Number.parseInt(replay.differences[0]!, 10);
    expect(messages[index - 1]!.decoded.key_name!.value).toBe("test.type0");
  });

  it("cmap-fastinc: a counter's old value is not reported (spec quorum 4.4)", () => {
    const node = recordedNode();
    const replay = new Replay(node.client());
    const messages = sessions.get("cmap-fastinc")!;
    replay.play(messages, (index) => {
      if (index === 4) node.map.counter("runtime.services.votequorum.1.rx").increment();
    });
    expect(replay.differences).toEqual([]);
  });

  it("cmap-map-stats (spec quorum 4.5)", () => {
    const statistics = new StatisticsMap();
    let tokens = 0n;
    const srp = "stats.srp.";
    statistics.add(`${srp}mcast_tx`, fixed(bigValue("u64", 15n)));
    statistics.add(`${srp}firewall_enabled_or_nic_failure`, fixed(numberValue("u8", 0)));
    statistics.add(`${srp}orf_token_rx`, { type: "u64", read: () => bigValue("u64", tokens) });
    for (const name of ["active", "closed"])
      statistics.add(`stats.ipcs.global.${name}`, fixed(bigValue("u64", 1n)));
    addConnection(statistics, "stats.ipcs.service0.30254.0x555e8f5b98d0.");
    const node = recordedNode(statistics);
    const replay = new Replay(node.client());
    const messages = sessions.get("cmap-map-stats")!;
    const events = messages.flatMap(({ dir }, index) => (dir === "event" ? [index] : []));
    replay.play(messages, (index) => {
      if (!events.includes(index)) return;
      tokens += 2n;
      expect(node.timers.map(({ ms }) => ms)).toEqual([1500]);
      node.expireTimers();
    });
    expect(replay.differences).toEqual([]);
  });

  it("cmap-stats-track: keys of a client come and go with it (spec quorum 4.5)", () => {
    const statistics = new StatisticsMap();
    const node = recordedNode(statistics);
    const replay = new Replay(node.client());
    const messages = sessions.get("cmap-stats-track")!;
    const events = messages.flatMap((m, index) => (m.dir === "event" ? [{ m, index }] : []));
    replay.play(messages, (index) => {
      const half = events.length / 2;
      const prefix = "stats.ipcs.service1.31286.0x555e8f5b21e0.";
      const calls = { requests: 0n, responses: 0n };
      if (index === events[0]!.index) addConnection(statistics, prefix, "drv", calls);
      if (index !== events[half]!.index) return;
      addConnection(statistics, prefix, "drv", { requests: 1n, responses: 1n }, true);
      for (const name of CONNECTION_KEYS) statistics.remove(`${prefix}${name}`);
    });
    expect(replay.differences).toEqual([]);
  });
});

const CONNECTION_KEYS = [
  "queueing",
  "queued",
  "invalid_request",
  "overload",
  "sent",
  "procname",
  "requests",
  "responses",
  "dispatched",
  "send_retries",
  "recv_retries",
  "flow_control",
  "flow_control_count",
];

function fixed(value: ReturnType<Statistic["read"]>): Statistic {
  return { type: value.type, read: () => value };
}

function addConnection(
  statistics: StatisticsMap,
  prefix: string,
  name = "x",
  calls = { requests: 0n, responses: 0n },
  silent = false,
): void {
  for (const key of CONNECTION_KEYS) {
    const value =
      key === "procname"
        ? stringValue(name)
        : key === "queueing"
          ? numberValue("i32", 0)
          : ["queued", "sent", "flow_control"].includes(key)
            ? numberValue("u32", 0)
            : bigValue("u64", key === "requests" || key === "responses" ? calls[key] : 0n);
    statistics.add(`${prefix}${key}`, fixed(value), silent);
  }
}

import { type Cluster, CsError, type ExtraInformationChange, type QuorumEvent } from "@corosync/client";
import { ToolFailure } from "../tool-failure.ts";
import { extraInformationFailure, extraInformationText } from "./extra-information.ts";
import type { QuorumtoolOptions } from "./options.ts";
import { row } from "./report.ts";

type WatchedEvent = QuorumEvent | ExtraInformationChange | { readonly type: "disconnected" | "reconnected" };

/**
 * Prints a line for the current state and for each change, as `-W` does, until `signal` aborts.
 * @throws ToolFailure if the daemon refuses the tracking or goes away
 */
export async function watch(
  { quorum, votequorum }: Pick<Cluster, "quorum" | "votequorum">,
  { watchesQuorum, watchesExtraInformation, json }: QuorumtoolOptions,
  print: (text: string) => void,
  signal: AbortSignal | undefined,
): Promise<void> {
  const options = signal === undefined ? {} : { signal };
  try {
    await using quorumEvents = watchesQuorum ? await quorum.track(options) : null;
    await using extraEvents = watchesExtraInformation
      ? await votequorum.trackExtraInformation(options)
      : null;
    if (!json) print("Watching for updates:\n");
    const printAll = async (events: AsyncIterable<WatchedEvent>) => {
      for await (const event of events) {
        const line = lineOf(event, json);
        if (line !== null) print(`${line}\n`);
      }
    };
    const streams = [quorumEvents?.events(options), extraEvents?.events(options)];
    await Promise.race(streams.filter((events) => events !== undefined).map(printAll));
  } catch (error) {
    if (signal?.aborted === true) return;
    if (!(error instanceof CsError)) throw error;
    throw new ToolFailure(extraInformationFailure("Cannot watch for updates", error), error.code);
  }
}

function lineOf(event: WatchedEvent, json: boolean): string | null {
  if (event.type === "quorum") {
    const { quorate } = event;
    if (json) return JSON.stringify({ quorate });
    return quorate ? "Quorate" : "Not quorate";
  }
  if (event.type !== "extraInformation") return null;
  const { nodeId, information } = event;
  if (json) return JSON.stringify({ nodeId, extraInformation: information.toHex() });
  return row([String(nodeId)], extraInformationText(information));
}

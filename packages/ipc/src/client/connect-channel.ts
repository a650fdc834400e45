import type { ByteChannel, TaskScheduler } from "../protocol/byte-channel.ts";
import { ClientHandshake } from "./client-handshake.ts";
import { type ClientLimits, IpcClient } from "./ipc-client.ts";

/** Options for connecting over a channel within the process. */
export interface ConnectChannelOptions {
  /** The name of the operation in error messages, such as `"connect to cpg"`. */
  readonly operation: string;
  readonly maxMessageBytes: number;
  readonly loop: TaskScheduler;
  readonly limits?: Partial<ClientLimits> | undefined;
}

/** Performs the handshake over a channel. @throws CsError when the server refuses or is gone */
export function connectChannel(
  channel: ByteChannel,
  { operation, maxMessageBytes, loop, limits }: ConnectChannelOptions,
): Promise<IpcClient> {
  return new Promise((resolve, reject) => {
    const handshake = new ClientHandshake(channel, {
      operation,
      maxMessageBytes,
      proof: null,
      done: (outcome) => {
        if (outcome instanceof Error) {
          reject(outcome);
          return;
        }
        const client = new IpcClient(channel, outcome, loop, limits);
        channel.sink = client;
        resolve(client);
      },
    });
    channel.sink = handshake;
    handshake.start();
  });
}

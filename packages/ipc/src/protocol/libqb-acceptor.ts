import type { ByteChannel } from "./byte-channel.ts";
import type { PeerCredentials } from "./connection.ts";

/** A libqb client that has passed the access check. */
export interface LibqbClient {
  readonly id: number;
  readonly credentials: PeerCredentials;
  readonly maxMessageBytes: number;
}

/** The resources that a libqb client needs in addition to its socket. */
export interface LibqbConnection {
  /** The handshake reply, which tells the client where its ring buffers are. */
  readonly reply: Uint8Array;
  /** Creates the channel for the client's messages. Call it after sending the reply. */
  attach(socket: ByteChannel): ByteChannel;
  /** Called instead of `attach` when the client has left. */
  close(): void;
}

/** Creates the ring buffers for a libqb client. If that fails, it rejects with the system error. */
export type LibqbAcceptor = (client: LibqbClient, socket: ByteChannel) => Promise<LibqbConnection>;

import type { LibqbClient, LibqbEntrance } from "../byte-channel.ts";
import { encodeLibqbReply } from "../handshake.ts";
import { RingChannel } from "../libqb/ring-channel.ts";
import { nodeLoop } from "./node-loop.ts";
import { createRingFiles } from "./ring-files.ts";
import type { SharedMemory } from "./shared-memory.ts";

/** Creates the shared-memory rings for a libqb client. @throws the system error */
export function createEntrance(
  memory: SharedMemory,
  service: string,
  { id, credentials, maxMessageBytes }: LibqbClient,
): LibqbEntrance {
  const rings = createRingFiles(memory, service, credentials, maxMessageBytes);
  return {
    reply: encodeLibqbReply({ maxMessageBytes, connectionNumber: id, paths: rings.paths }),
    attach: (socket) => new RingChannel(socket, rings, maxMessageBytes, nodeLoop),
    close: () => rings.close(),
  };
}

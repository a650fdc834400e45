/**
 * queue-filler ADDRESS [WINDOW_BYTES]: keeps that many bytes in flight to ADDRESS, as a TCP transfer does, so that a queue
 * on the way stays full and drops nothing. Without a window it acknowledges what arrives at ADDRESS.
 */
import { createSocket } from "node:dgram";

const PORT = 5001;
const HEADER_BYTES = 42;
/** One datagram in so many widens the window. A queue that grew much faster would take the link down like a cut. */
const GROWTH_INTERVAL = 6;

const [address, windowBytes] = process.argv.slice(2);
const datagram = Buffer.alloc(1400);
const acknowledgement = Buffer.alloc(1);
/** One socket's send buffer holds too few datagrams. */
const SOCKET_COUNT = 32;

if (windowBytes === undefined) {
  const socket = createSocket("udp4", (_, from) => socket.send(acknowledgement, from.port, from.address));
  socket.bind(PORT, address, () => console.log("ready"));
} else {
  const windowMax = Math.round(Number(windowBytes) / (datagram.length + HEADER_BYTES));
  let window = 1;
  let sent = 0;
  const send = () => sockets[sent++ % SOCKET_COUNT]!.send(datagram, PORT, address);
  const acknowledged = () => {
    send();
    if (window === windowMax || sent % GROWTH_INTERVAL !== 0) return;
    send();
    if (++window === windowMax) console.log("ready");
  };
  const sockets = Array.from({ length: SOCKET_COUNT }, () => createSocket("udp4", acknowledged));
  send();
}

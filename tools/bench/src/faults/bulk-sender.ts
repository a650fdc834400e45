/** bulk-sender ADDRESS MBIT_PER_SECOND: sends UDP to the discard port of a lab's host until it is killed. */
import { createSocket } from "node:dgram";

const DISCARD_PORT = 9;
/** One socket's send buffer holds too few datagrams to fill the queue of an interface. */
const SOCKET_COUNT = 32;

const [address, megabitsPerSecond] = process.argv.slice(2);
const datagram = Buffer.alloc(1400);
const datagramsPerMs = (Number(megabitsPerSecond) * 1000) / (8 * datagram.length);
const sockets = Array.from({ length: SOCKET_COUNT }, () => createSocket("udp4"));
const startMs = performance.now();
let sent = 0;
setInterval(() => {
  const due = (performance.now() - startMs) * datagramsPerMs;
  for (; sent < due; sent++) sockets[sent % SOCKET_COUNT]!.send(datagram, DISCARD_PORT, address);
}, 1);
console.log("ready");

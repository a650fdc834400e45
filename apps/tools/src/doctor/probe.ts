import { createSocket } from "node:dgram";
import { isIPv6 } from "node:net";

/** An unused port from traceroute's range. A machine that is up answers with "port unreachable". */
const UNUSED_PORT = 33_434;
/** The MTU of the loopback interface is one byte more than an IP packet can have. */
const PACKET_BYTES_MAX = 65_535;
const RESEND_INTERVAL_MS = 300;
/** The combined size of the IP and UDP headers. */
const HEADER_BYTES = { ipv4: 28, ipv6: 48 } as const;

/** Tests whether packets of a size reach a machine, which then refuses them. Returns null if it refuses no packet. */
export async function arrivesWhole(
  address: string,
  mtuBytes: number,
  limitMs: number,
): Promise<boolean | null> {
  const header = HEADER_BYTES[isIPv6(address) ? "ipv6" : "ipv4"];
  const largeBytes = Math.min(mtuBytes, PACKET_BYTES_MAX) - header;
  // Linux sends only one refusal a second once many were needed, as after a daemon's restart. The large packet goes
  // first, so that a small one cannot take its refusal and make it seem lost.
  const [large, small] = await Promise.all([
    isRefused(address, UNUSED_PORT + 1, largeBytes, limitMs),
    isRefused(address, UNUSED_PORT, 0, limitMs),
  ]);
  return small ? large : null;
}

/** Sends datagrams until a machine reports that nothing listens on the port, or the time is up. Daemons ignore empty ones. */
export function isRefused(address: string, port: number, bytes: number, limitMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
    let isOpen = true;
    const end = (error: NodeJS.ErrnoException | null) => {
      if (!isOpen) return;
      isOpen = false;
      clearTimeout(limit);
      clearInterval(again);
      socket.close();
      resolve(error?.code === "ECONNREFUSED");
    };
    const limit = setTimeout(() => end(null), limitMs);
    const send = () => {
      if (isOpen) socket.send(new Uint8Array(Math.max(0, bytes)), (error) => error && end(error));
    };
    const again = setInterval(send, RESEND_INTERVAL_MS);
    socket.on("error", end);
    socket.connect(port, address, (error?: Error) => (error ? end(error) : send()));
  });
}

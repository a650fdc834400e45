import { createSocket } from "node:dgram";
import { once } from "node:events";

/** Returns an address prefix that no other program uses, such as "127.33", and free ports on it. */
export async function freePorts(count: number): Promise<{ network: string; ports: readonly number[] }> {
  const network = `127.${20 + Math.floor(Math.random() * 200)}`;
  const ports = Array.from({ length: count }, async () => {
    const socket = createSocket("udp4");
    socket.bind(0, `${network}.0.1`);
    await once(socket, "listening");
    const { port } = socket.address();
    await new Promise<void>((resolve) => socket.close(resolve));
    return port;
  });
  return { network, ports: await Promise.all(ports) };
}

import { constants } from "node:os";
import { MAX_AUTHKEY_BYTES } from "@corosync/crypto/internal";
import type { ConfigEnvironment } from "../src/evaluation/environment.ts";
import type { ConfigCase } from "./config-cases.ts";
import { address } from "./ip-literal.ts";

function interfaceAddress(interfaceName: string, own: string, netmask: string) {
  const loopback = interfaceName === "lo";
  const hostName = loopback ? "localhost" : null;
  return { interfaceName, address: address(own), netmask: address(netmask), loopback, hostName };
}

const CONFIG_DIRECTORY = "/etc/corosync/";

/** The host on which the cases were recorded: its addresses, files, and no name service. */
export function caseEnvironment({ hostname, other_files }: ConfigCase): ConfigEnvironment {
  const files = new Map(
    Object.entries(other_files ?? {}).map(([name, content]) => [CONFIG_DIRECTORY + name, content]),
  );
  return {
    hostName: hostname,
    interfaces: [
      interfaceAddress("lo", "127.0.0.1", "255.0.0.0"),
      interfaceAddress("eth0", "10.66.0.1", "255.255.255.0"),
      interfaceAddress("eth0", "10.66.1.1", "255.255.255.0"),
      interfaceAddress("eth0", "198.51.100.1", "255.255.255.0"),
      interfaceAddress("lo", "::1", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"),
      interfaceAddress("eth0", "fd66::1", "ffff:ffff:ffff:ffff::"),
    ],
    defaultKeyFile: `${CONFIG_DIRECTORY}authkey`,
    defaultStateDirectory: "/var/lib/corosync",
    resolve: (name) => (name === "localhost" ? [address("127.0.0.1")] : []),
    readKeyFile: (path) => {
      const content = files.get(path);
      return content === undefined
        ? { failed: "open", reason: "No such file or directory" }
        : { lengthBytes: Math.min(content.length, MAX_AUTHKEY_BYTES) };
    },
    checkLogFile: (path) =>
      path.startsWith("/nonexistent/")
        ? { reason: "No such file or directory", errno: constants.errno.ENOENT }
        : null,
    checkDirectory: (path) => (path.startsWith("/nonexistent") ? "No such file or directory" : null),
  };
}

import { createSocket } from "node:dgram";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateAuthkey } from "@corosync/crypto";
import { DEFAULT_AUTHKEY_BYTES, fillSystemRandom } from "@corosync/crypto/internal";
import { FOLDER_PREFIX, OWNER_FILE, removeAbandonedFolders } from "./abandoned-folders.ts";
import {
  type ClusterSettings,
  corosyncConf,
  LINK_COUNT,
  type NodeLayout,
  nodeAddress,
} from "./cluster-configuration.ts";
import { numbersTo } from "./line-command.ts";
import { removeWhenOrphaned } from "./orphaned-folder.ts";

const TOKEN_TIMEOUT_MS = 1_000;
const KEY_MODE = 0o400;
/** The number of attempts to find a port that is free on every node's address. */
const PORT_TRIES = 50;

/** The files of a cluster: a folder with the key and one subfolder per node. */
export interface ClusterFolder {
  readonly path: string;
  readonly nodes: readonly NodeLayout[];
  remove(): void;
}

/**
 * Writes the key and the configurations of a new cluster to the system's temporary folder, and removes the folders that
 * killed clusters left there.
 *
 * @param keep whether the folder outlives this process
 */
export async function createClusterFolder(
  nodeCount: number,
  keep: boolean,
  services: readonly string[] = [],
): Promise<ClusterFolder> {
  removeAbandonedFolders(tmpdir());
  const links = Array.from({ length: LINK_COUNT }, (_, link) => link);
  const ports = await Promise.all(
    links.map((link) => findFreePort(numbersTo(nodeCount).map((node) => nodeAddress(node, link)))),
  );
  const path = mkdtempSync(join(tmpdir(), FOLDER_PREFIX));
  if (!keep) writeFileSync(join(path, OWNER_FILE), `${process.pid}\n`);
  const release = keep ? () => undefined : removeWhenOrphaned(path);
  const keyPath = join(path, "authkey");
  const key = generateAuthkey(DEFAULT_AUTHKEY_BYTES, fillSystemRandom);
  key.withBytes((bytes) => writeFileSync(keyPath, bytes, { mode: KEY_MODE }));
  key.wipe();

  const settings: ClusterSettings = {
    clusterName: "local",
    ports,
    keyPath,
    tokenTimeoutMs: TOKEN_TIMEOUT_MS,
    nodeCount,
    services,
  };
  const nodes = numbersTo(nodeCount).map((number) => nodeLayout(path, number));
  for (const layout of nodes) {
    mkdirSync(layout.stateDirectory, { recursive: true });
    // The daemon accepts clients that cannot prove their identity only if the folder is private to its user.
    mkdirSync(layout.socketDirectory, { recursive: true, mode: 0o700 });
    writeFileSync(layout.configPath, corosyncConf(settings, layout));
  }
  const remove = () => {
    rmSync(path, { recursive: true, force: true });
    release();
  };
  return { path, nodes, remove };
}

function nodeLayout(folder: string, number: number): NodeLayout {
  const own = join(folder, `node${number}`);
  return {
    number,
    address: nodeAddress(number),
    configPath: join(own, "corosync.conf"),
    stateDirectory: join(own, "state"),
    socketDirectory: join(own, "run"),
    logPath: join(own, "corosync.log"),
    pidPath: join(own, "corosync.pid"),
  };
}

/** A UDP port that is free on all addresses; another program could still take it before we do. */
async function findFreePort(addresses: readonly string[]): Promise<number> {
  for (let attempt = 0; attempt < PORT_TRIES; attempt++) {
    const port = await bindable(addresses[0]!, 0);
    if (port === null) break;
    const others = await Promise.all(addresses.slice(1).map((address) => bindable(address, port)));
    if (others.every((other) => other !== null)) return port;
  }
  throw new Error(`no UDP port is free on all of ${addresses.join(" ")}`);
}

/** @returns the bound port, or null if it is in use @throws any other error of the system */
function bindable(address: string, port: number): Promise<number | null> {
  return new Promise((resolve, reject) => {
    const socket = createSocket("udp4");
    socket.once("error", (error: NodeJS.ErrnoException) => {
      socket.close();
      if (error.code === "EADDRINUSE") resolve(null);
      else reject(error);
    });
    socket.bind({ address, port, exclusive: true }, () => {
      const bound = socket.address().port;
      socket.close(() => resolve(bound));
    });
  });
}

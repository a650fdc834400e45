import { isIP } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { addNode, type NewNode, removeNode } from "@corosync/config";
import { acceptsRemoteConfig } from "@corosync/config/internal";
import { MAX_AUTHKEY_BYTES } from "@corosync/crypto/internal";
import { PskListener } from "@corosync/ipc/tls";
import { shellOperand } from "@corosync/support";
import { LINK_DEFAULTS } from "@corosync/support/defaults";
import { ToolFailure } from "../tool-failure.ts";
import type { ChangeResult } from "./change-configuration.ts";
import { ChangeError, editNodelist } from "./change-error.ts";
import type { Host } from "./host.ts";
import { checkJoinable, joinFault } from "./join-checks.ts";
import { acceptJoin, type JoinConnection } from "./join-connection.ts";
import { type JoinRequest, keyDigest, MESSAGE_TIMEOUT_MS, readRequest, refusal } from "./join-messages.ts";
import { type DaemonStatus, memberNames, waitForStatus } from "./local-daemon.ts";
import { checkNodeId, isSameNode } from "./new-node.ts";
import { NodeFiles, summarize } from "./node-files.ts";
import { checkPendingFencing } from "./pending-fencing.ts";
import { notAcceptedText } from "./remote-config.ts";
import { newSecret, type Token } from "./token.ts";

const REQUEST_TIMEOUT_MS = 10_000;
/** How long a change is tried again while others come first. */
const BUSY_TIMEOUT_MS = 60_000;
const BUSY_PAUSE_MS = 200;

export interface InvitationOptions {
  /** The TCP ports to try, in this order. */
  readonly ports: readonly number[];
  readonly ttlMs: number;
  /** How long a node may take to become a member after its daemon has started. */
  readonly memberTimeoutMs: number;
  /** Records who got the key, and what became of the join. */
  readonly log: (text: string) => void;
}

/** The inviting host's side of a join. It handles one connection at a time, until a host has joined or time is over. */
export class Invitation {
  readonly token: Token;
  /** By this host's clock, in ms since 1970. The clock of the joining host does not matter. */
  readonly expiresMs: number;
  /** The number of links, and so of addresses that a joining host needs. */
  readonly linkCount: number;
  /** Why only a host that is already in the nodelist can use the token at present, or null if any host can. */
  readonly warning: string | null;
  readonly #host: Host;
  readonly #options: InvitationOptions;
  readonly #listener: PskListener;
  readonly #key: Buffer;
  /** The node that was sent the key, and the address from which it asked. Only it may try again after a failure. */
  #usedBy: string | null = null;

  private constructor(
    host: Host,
    options: InvitationOptions,
    listener: PskListener,
    key: Buffer,
    token: Token,
    { linkCount, warning }: Pick<Invitation, "linkCount" | "warning">,
  ) {
    this.#host = host;
    this.#options = options;
    this.#listener = listener;
    this.#key = key;
    this.token = token;
    this.expiresMs = Date.now() + options.ttlMs;
    this.linkCount = linkCount;
    this.warning = warning;
  }

  /** Opens a port on this node's first address. @throws ToolFailure when this host cannot invite */
  static async open(host: Host, options: InvitationOptions): Promise<Invitation> {
    const { name, addresses } = localNode(await host.daemon.status());
    const key = clusterKey(host);
    const own = new NodeFiles(host.configDirectory).readConfiguration();
    if (own === null || !acceptsRemoteConfig(own.settings)) throw refused(notAcceptedText([name]));
    const warning = await checkJoinable(host.daemon, addresses);
    const address = addresses[0] ?? "";
    const secret = newSecret();
    const listener = await listenOnFreePort(address, options.ports, secret);
    const token = { address, port: listener.port, secret };
    return new Invitation(host, options, listener, key, token, { linkCount: addresses.length, warning });
  }

  /** Resolves when the invitation is closed and no join is in progress. */
  async serve(): Promise<void> {
    const expiry = setTimeout(() => this.close(), this.#options.ttlMs);
    for (
      let connection = await acceptJoin(this.#listener);
      connection;
      connection = await acceptJoin(this.#listener)
    ) {
      try {
        await this.#admit(connection);
        this.close();
        connection.send({ type: "joined" });
      } catch (error) {
        this.#options.log(`The join from ${connection.peerAddress} failed: ${(error as Error).message}`);
        connection.send(refusal(error));
      }
      connection.close();
    }
    clearTimeout(expiry);
  }

  /** Closes the port. A join that is in progress is still completed or undone. */
  close(): void {
    this.#listener.close();
  }

  async #admit(connection: JoinConnection): Promise<void> {
    const request = readRequest(await connection.receive(REQUEST_TIMEOUT_MS));
    if (request === null)
      throw refused("The join request is not valid. Use the same version of corosync-cluster on both hosts.");
    const user = `${request.name} (${request.addresses.join(", ")}), which connected from ${connection.peerAddress}`;
    this.#checkToken(user);
    if (request.keyDigest !== null && request.keyDigest !== keyDigest(this.#key))
      throw new ToolFailure(
        "This host has an authkey that differs from the cluster's key. Add --force to replace the file; a copy is kept.",
        "CS_ERR_EXIST",
      );
    const node = { name: request.name, addresses: request.addresses };
    const { changed, text, members } = await this.#add(request).catch(async (error: unknown) => {
      if (!(error instanceof ChangeError)) throw error;
      throw refused(
        error.code === "unknown" ? `${error.message}\n${await this.#remove(node)}` : error.message,
      );
    });
    this.#usedBy = user;
    this.#options.log(`Sending the cluster's key to ${user}.`);
    connection.send({ type: "files", configuration: text, key: this.#key.toString("base64") });
    try {
      // A joining command that was interrupted sends nothing, but may have started its daemon.
      const started = await connection.receive(MESSAGE_TIMEOUT_MS);
      if (started?.["ok"] === false) throw refused(`The daemon on ${node.name} did not start.`);
      await this.#waitForMembers([...members, node.name]);
    } catch (error) {
      if (!changed) throw error;
      throw refused(`${(error as Error).message}\n${await this.#remove(node)}`);
    }
    this.#options.log(`Node ${node.name} has joined.`);
  }

  #checkToken(user: string): void {
    const refuse = (fault: string) =>
      new ToolFailure(`${fault} Run "corosync-cluster invite" on a node for a new token.`, "CS_ERR_ACCESS");
    // The timer that closes the port stands still while the machine is suspended.
    if (Date.now() > this.expiresMs) throw refuse("The invitation token has expired.");
    if (this.#usedBy !== null && this.#usedBy !== user)
      throw refuse(`The invitation token was already used by ${this.#usedBy}.`);
    if (!clusterKey(this.#host).equals(this.#key))
      throw refuse("The cluster's key has changed since the invitation token was created.");
  }

  /** Adds the node to the file of all members, unless it is listed and absent. Also returns these members. */
  #add(request: JoinRequest): Promise<ChangeResult & { readonly members: readonly string[] }> {
    const { daemon } = this.#host;
    const { name, addresses, nodeId } = request;
    /** Checks the request, and returns the file that lists the node. */
    const withNode = (text: string, status: DaemonStatus | null) => {
      checkFamilies(request, localNode(status));
      checkHostNames(request, this.#host.name, status);
      const { nodes } = summarize(text);
      checkNodeId(nodes, request);
      const isAbsent = nodes.some((one) => isSameNode(one, request)) && !memberNames(status).includes(name);
      return isAbsent ? text : editNodelist(name, () => addNode(text, { name, addresses, nodeId }));
    };
    return retryWhileBusy(async () => {
      // A wrong request is refused before any wait.
      withNode(new NodeFiles(this.#host.configDirectory).readText(), await daemon.status());
      // Joins through different invitations take turns. Two absent nodes could cost a small cluster its quorum, and
      // the first would start with an outdated file. A node that has been a member is not joining, but has failed.
      const isSettled = (current: DaemonStatus | null) => {
        const newest = current?.nodes.at(-1);
        return newest === undefined || newest.hasBeenMember || newest.name === name;
      };
      const status = await waitForStatus(daemon, isSettled, this.#options.memberTimeoutMs);
      const members = memberNames(status);
      await checkPendingFencing(this.#host.pacemaker.fencingHistory(), members);
      const edit = (text: string) => {
        if (status !== null && summarize(text).nodes.length !== status.nodes.length)
          throw new ChangeError("busy", "The cluster's nodelist is being changed. Try again.");
        return withNode(text, status);
      };
      const fault = await joinFault(daemon, edit);
      if (fault !== null) throw refused(fault);
      return { ...(await daemon.change({ edit })), members };
    });
  }

  /** All earlier members must stay, because a node that reaches only some of them can take the place of another. */
  async #waitForMembers(names: readonly string[]): Promise<void> {
    const { memberTimeoutMs } = this.#options;
    const missingIn = (status: DaemonStatus | null) =>
      names.filter((name) => !memberNames(status).includes(name));
    const isComplete = (status: DaemonStatus | null) => missingIn(status).length === 0;
    const missing = missingIn(await waitForStatus(this.#host.daemon, isComplete, memberTimeoutMs));
    if (missing.length === 0) return;
    throw refused(
      `After ${memberTimeoutMs / 1000} s, these nodes are still not in the ring: ${missing.join(", ")}. ` +
        `Open the cluster's UDP ports between all hosts: by default ${LINK_DEFAULTS.mcastport}, and the next higher port for each additional link.`,
    );
  }

  /** Undoes `#add`. Returns a sentence that says how that went. */
  async #remove(node: NewNode): Promise<string> {
    const edit = (text: string) =>
      summarize(text).nodes.some((one) => isSameNode(one, node))
        ? editNodelist(node.name, () => removeNode(text, node.name))
        : text;
    try {
      // As the second node of a pair, it is not quorate until it has met the first, and it stops when the join fails.
      await retryWhileBusy(() => this.#host.daemon.change({ edit, areAbsentNodesDown: true }));
      return `${node.name} was removed from the cluster again.`;
    } catch (error) {
      const advice = `Join again, or run "corosync-cluster remove ${shellOperand(node.name)}" on a node.`;
      return `${node.name} could not be removed from the cluster again: ${(error as Error).message}\n${advice}`;
    }
  }
}

function refused(reason: string): ToolFailure {
  return new ToolFailure(reason, "CS_ERR_FAILED_OPERATION");
}

function localNode(status: DaemonStatus | null): NewNode {
  const node = status?.nodes.find(({ isLocal }) => isLocal);
  if (node !== undefined) return node;
  throw new ToolFailure(
    'No Corosync daemon is running on the inviting host. Start the daemon, or create a cluster with "corosync-cluster init".',
    "CS_ERR_LIBRARY",
  );
}

function clusterKey({ configDirectory }: Host): Buffer {
  const files = new NodeFiles(configDirectory);
  const configuration = files.readConfiguration();
  if (configuration === null || configuration.isExample)
    throw refused('This host is not a node of a cluster. Create a cluster with "corosync-cluster init".');
  const { settings } = configuration;
  const cipher = settings.string("totem.crypto_cipher");
  const isEncrypted = cipher === undefined ? settings.string("totem.secauth") === "on" : cipher !== "none";
  const keyFile = settings.string("totem.keyfile") ?? (settings.get("totem.key") ? null : files.keyFile);
  const key = isEncrypted && keyFile === files.keyFile ? files.readKey() : null;
  if (key !== null) return key.subarray(0, MAX_AUTHKEY_BYTES);
  throw refused(
    `Hosts can join only a cluster that is encrypted with the key in ${files.keyFile}. ` +
      'To add a node to any other cluster, use "corosync-cluster apply".',
  );
}

async function listenOnFreePort(
  address: string,
  ports: readonly number[],
  secret: Buffer,
): Promise<PskListener> {
  for (const port of ports) {
    try {
      return await PskListener.open(address, port, secret);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    }
  }
  const taken = ports.length === 1 ? `port ${ports[0]} is` : `ports ${ports[0]} to ${ports.at(-1)} are`;
  throw new ToolFailure(
    `TCP ${taken} in use on ${address}. Run "corosync-cluster invite" with --cancel, or with another --port.`,
    "CS_ERR_BUSY",
  );
}

function checkFamilies({ addresses }: NewNode, local: NewNode): void {
  for (const [link, own] of local.addresses.entries()) {
    const address = addresses[link];
    if (address !== undefined && isIP(address) !== isIP(own))
      throw refused(
        `Link ${link} uses IPv${isIP(own)}, so this host's address on that link cannot be ${address}.`,
      );
  }
}

/** A daemon takes itself for the node that has its host's name, whatever the addresses are (spec config 3.4). */
function checkHostNames(request: JoinRequest, ownHostName: string, status: DaemonStatus | null): void {
  const isMistaken = (hostName: string, own: string, other: string) =>
    own !== hostName && own !== other && hostName.split(".")[0] === other.split(".")[0];
  const other = status?.nodes.find(({ name }) => isMistaken(request.hostName, request.name, name));
  if (other !== undefined)
    throw refused(
      `Because of its host name, this host's daemon would wrongly identify itself as node ${other.name}. Change the host name.`,
    );
  if (isMistaken(ownHostName, localNode(status).name, request.name))
    throw refused(
      `${request.name} is the host name of node ${localNode(status).name}. Choose another --name.`,
    );
}

async function retryWhileBusy<T>(change: () => Promise<T>): Promise<T> {
  const deadline = performance.now() + BUSY_TIMEOUT_MS;
  for (;;) {
    try {
      return await change();
    } catch (error) {
      if (!(error instanceof ChangeError) || error.code !== "busy" || performance.now() > deadline)
        throw error;
    }
    await sleep(BUSY_PAUSE_MS);
  }
}

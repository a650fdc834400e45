import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { isLoopback } from "@corosync/config/internal";
import type { Peer } from "./peer-list.ts";
import { bindError } from "./wait-for-port.ts";

const LOOKUP_INTERVAL_MS = 250;
/** A name that resolves this late is usual when a container starts, and is not worth a warning. */
const LOOKUP_WARNING_MS = 2000;
const MOVE_CHECK_MS = 2000;

/**
 * Returns the address to listen on. After a container has moved, its name has no address for a while, or still the old
 * one. If the name begins with the host's own, and the host has one address, that is taken. Otherwise the name might be
 * another instance's, so this waits until it resolves to an address of this host.
 */
export async function ownAddress(
  { host }: Peer,
  peers: readonly Peer[],
  warn: (text: string) => void,
  system = { lookup: systemLookup, hostname, networkInterfaces },
): Promise<string> {
  if (isIP(host) !== 0) return host;
  // A name may have addresses of both families, as "localhost" has, and all instances must choose the same family.
  const family = peers.map((peer) => isIP(peer.host)).find((one) => one !== 0) ?? 4;
  const rank = (address: string) => (isIP(address) === family ? 0 : 2) + (isLoopback(address) ? 1 : 0);
  const byRank = (a: string, b: string) => rank(a) - rank(b);
  const isOwnName = `${host}.`.startsWith(`${system.hostname().toLowerCase()}.`);
  const entries = Object.values(isOwnName ? system.networkInterfaces() : {}).flatMap((list = []) => list);
  const local = entries.flatMap(({ address, internal, scopeid }) => (internal || scopeid ? [] : address));
  const only = local.filter((one) => local.every((other) => other === one || byRank(one, other) < 0));
  let answers: readonly string[] = [];
  let warned = "";
  // The warning has its own timer, because a lookup may hang.
  const timer = setInterval(() => {
    if (warned !== waitingText(host, answers)) warn(waitingText(host, answers));
    warned = waitingText(host, answers);
  }, LOOKUP_WARNING_MS);
  for (; ; await delay(LOOKUP_INTERVAL_MS)) {
    const limits = only.map(() => delay(LOOKUP_WARNING_MS / 2, []));
    answers = await Promise.race([system.lookup(host).catch(() => []), ...limits]);
    for (const address of [...answers.toSorted(byRank), ...only]) {
      if (!(await canBind(address))) continue;
      clearInterval(timer);
      return address;
    }
  }
}

/**
 * Calls `moved` once this machine has lost `address`, and the name resolves to another of its addresses. The node's
 * sockets are of no use then. An address that is merely gone may come back, as when a link is down.
 * @returns a function that ends the checks
 */
export function watchOwnAddress(
  { host }: Peer,
  address: string,
  moved: (error: Error) => void,
  lookUp = systemLookup,
  isLocal = canBind,
): () => void {
  if (isIP(host) !== 0 || isLoopback(address)) return () => undefined;
  let isEnded = false;
  const check = async () => {
    const answers = (await isLocal(address)) ? [] : await lookUp(host).catch(() => []);
    for (const next of answers) {
      if (next === address || isIP(next) !== isIP(address) || isLoopback(next)) continue;
      if (!(await isLocal(next)) || isEnded) continue;
      return moved(new Error(`self: ${host} has moved from ${address} to ${next}. Restart this instance.`));
    }
    if (!isEnded) timer.refresh();
  };
  const timer = setTimeout(check, MOVE_CHECK_MS).unref();
  return () => {
    isEnded = true;
    clearTimeout(timer);
  };
}

function waitingText(host: string, answers: readonly string[]): string {
  if (answers.length === 0) return `self: waiting for the name ${host} to resolve.`;
  return `self: waiting for the name ${host} to resolve to an address of this machine, instead of ${answers.toSorted().join(", ")}. Check that self names this instance.`;
}

export async function systemLookup(name: string): Promise<readonly string[]> {
  return (await lookup(name, { all: true })).map(({ address }) => address);
}

/** The list of interfaces would not do: it lacks 127.0.0.2, and has IPv6 addresses that are not usable yet. */
async function canBind(address: string): Promise<boolean> {
  return (await bindError(address, 0)) === null;
}

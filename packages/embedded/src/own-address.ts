import { isIP } from "node:net";
import { hostname } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { isLoopback } from "@corosync/config/internal";
import {
  isLinkLocal,
  isTentative,
  type LocalAddress,
  localAddresses,
  readInterface,
} from "@corosync/host-network";
import { lookUpName } from "@corosync/support/system";
import { isNumeric, type Peer } from "./peer-list.ts";
import { bindError } from "./wait-for-port.ts";

/** What `isIP` returns for an IPv4 address. */
const IPV4 = 4;
const ANY_PORT = 0;
const LOOKUP_INTERVAL_MS = 250;
/** How long the address may be missing before a warning. Shorter delays are usual when a container starts. */
const LOOKUP_WARNING_MS = 2000;
/** How long a lookup may take when the host's own address can be used instead. */
const LOOKUP_TIMEOUT_MS = 1000;
const MOVE_CHECK_MS = 2000;

type AddressOrder = (a: string, b: string) => number;

/**
 * Returns the address to listen on. After a container has moved, its name has no address for a while, or still the old
 * one. If the name begins with the host's own, and the host has one address, that is taken. Otherwise the name might be
 * another instance's, so this waits until it resolves to an address of this host.
 *
 * A missing numeric address is waited for, too. It may be mistyped or another instance's, and a node that started
 * without it would mark the state directory as belonging to that address.
 */
export async function ownAddress(
  { host }: Peer,
  peers: readonly Peer[],
  warn: (text: string) => void,
  system = { lookup: lookUpName, hostname, localAddresses: runningAddresses },
): Promise<string> {
  const bestFirst = addressOrder(peers);
  const hostName = system.hostname().toLowerCase();
  const isOwnName = !isNumeric(host) && (host === hostName || host.startsWith(`${hostName}.`));
  const fallback = isOwnName ? soleBestAddress(system.localAddresses(), bestFirst) : null;

  let answers: readonly string[] = [];
  let lastWarning: string | null = null;
  // The warning has its own timer, because a lookup may hang.
  const timer = setInterval(() => {
    const text = waitingText(host, answers);
    if (text !== lastWarning) warn(text);
    lastWarning = text;
  }, LOOKUP_WARNING_MS);
  try {
    if (isNumeric(host)) {
      while (await isMissing(host)) await delay(LOOKUP_INTERVAL_MS);
      return host;
    }
    for (;;) {
      const lookingUp = system.lookup(host).catch(() => []);
      if (fallback === null) answers = await lookingUp;
      else answers = await Promise.race([lookingUp, delay(LOOKUP_TIMEOUT_MS, [])]);
      const candidates = answers.toSorted(bestFirst);
      if (fallback !== null) candidates.push(fallback);
      for (const address of candidates) {
        if (await canBind(address)) return address;
      }
      await delay(LOOKUP_INTERVAL_MS);
    }
  } finally {
    clearInterval(timer);
  }
}

/**
 * A name may have addresses of both families, as "localhost" has, and all instances must choose the same. So the family
 * of the numeric peers comes first, or IPv4 if there are none. Within a family, loopback addresses come last.
 */
function addressOrder(peers: readonly Peer[]): AddressOrder {
  const numericPeer = peers.find((peer) => isNumeric(peer.host));
  const family = numericPeer === undefined ? IPV4 : isIP(numericPeer.host);
  return (a, b) => {
    if (isIP(a) !== isIP(b)) return isIP(a) === family ? -1 : 1;
    return Number(isLoopback(a)) - Number(isLoopback(b));
  };
}

/** An address on an interface that is not running, such as an idle bridge of Docker's, is unlikely to be the right one. */
function runningAddresses(): readonly LocalAddress[] {
  return localAddresses().filter(
    ({ interfaceName: name }) => name !== null && readInterface(name)?.state === "up",
  );
}

/** The best address at which other hosts can reach this one, or null if there is none or several are equally good. */
function soleBestAddress(local: readonly LocalAddress[], bestFirst: AddressOrder): string | null {
  const reachable = local.filter(({ address, isOnLoopback }) => !isOnLoopback && !isLinkLocal(address));
  const addresses = new Set(reachable.map(({ address }) => address));
  const [best, second] = [...addresses].sort(bestFirst);
  if (best === undefined) return null;
  const isTied = second !== undefined && bestFirst(best, second) === 0;
  return isTied ? null : best;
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
  lookUp = lookUpName,
  isLocal = canBind,
): () => void {
  if (isNumeric(host) || isLoopback(address)) return () => undefined;
  let isEnded = false;
  const check = async () => {
    const isStillOwn = await isLocal(address);
    const answers = isStillOwn ? [] : await lookUp(host).catch(() => []);
    for (const next of answers) {
      if (next === address || isIP(next) !== isIP(address) || isLoopback(next)) continue;
      const isNextLocal = await isLocal(next);
      if (!isNextLocal || isEnded) continue;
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
  if (isNumeric(host))
    return `self: waiting for the address ${host}, which this machine does not have. Check that self names this instance.`;
  if (answers.length === 0) return `self: waiting for the name ${host} to resolve.`;
  return `self: waiting for the name ${host} to resolve to an address of this machine, instead of ${answers.toSorted().join(", ")}. Check that self names this instance.`;
}

/** Tests an address by binding it. The list of interfaces lacks 127.0.0.2, and has IPv6 addresses that are not usable yet. */
async function canBind(address: string): Promise<boolean> {
  return (await bindError(address, ANY_PORT)) === null;
}

/** A tentative address is this machine's, and the transport binds it later. Other errors are reported with the port. */
async function isMissing(address: string): Promise<boolean> {
  return (await bindError(address, ANY_PORT))?.code === "EADDRNOTAVAIL" && !isTentative(address);
}

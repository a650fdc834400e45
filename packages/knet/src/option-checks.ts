import {
  BOOLEAN,
  CHECKED_LATER,
  checkNestedOptions,
  checkOptions,
  expecting,
  FUNCTION,
  FUNCTION_OR_NULL,
  NUMBER,
  OBJECT,
  type OptionSchemas,
  STRING,
} from "@corosync/support";
import type { KnetHost } from "./knet-environment.ts";
import type { LinkTimes } from "./link.ts";
import type { CompressionSettings } from "./message-compression.ts";

const LIST = expecting("a list", Array.isArray);

export const KNET_OPTIONS = {
  hosts: LIST,
  links: LIST,
  policy: STRING,
  mtuBytes: NUMBER,
  mtuSearchIntervalMs: NUMBER,
  hostId: NUMBER,
  envelope: CHECKED_LATER,
  insecure: BOOLEAN,
  compression: OBJECT,
  findCodec: FUNCTION,
  received: FUNCTION_OR_NULL,
  reachable: FUNCTION_OR_NULL,
  oneWay: FUNCTION_OR_NULL,
  log: FUNCTION_OR_NULL,
  openDatagramSocket: FUNCTION_OR_NULL,
  dscp: NUMBER,
  suspect: FUNCTION,
  restored: FUNCTION,
  heard: FUNCTION,
  pathChanged: FUNCTION,
  unlisted: FUNCTION,
  unknownHost: FUNCTION,
  undecryptable: FUNCTION,
};

const HOST: OptionSchemas<KnetHost> = { hostId: NUMBER, addresses: LIST };

const LINK: OptionSchemas<LinkTimes & { port: number }> = {
  port: NUMBER,
  priority: NUMBER,
  pingIntervalMs: NUMBER,
  downPingIntervalMs: NUMBER,
  pongTimeoutMs: NUMBER,
  pongCount: NUMBER,
  latencySamples: NUMBER,
};

const COMPRESSION: OptionSchemas<CompressionSettings> = {
  model: STRING,
  level: NUMBER,
  thresholdBytes: NUMBER,
};

/**
 * Checks the names and types in the argument of `setNetwork`. The other options of `openKnet` are allowed there, so that
 * a caller can pass its original options again.
 * @throws TypeError
 */
export function checkNetwork(network: {
  readonly hosts: readonly unknown[];
  readonly links: readonly unknown[];
}): void {
  checkOptions(network, KNET_OPTIONS, ["hosts", "links"]);
  for (const [index, host] of network.hosts.entries())
    checkNestedOptions(`hosts[${index}]`, host, HOST, ["hostId", "addresses"]);
  for (const [index, link] of network.links.entries())
    checkNestedOptions(`links[${index}]`, link ?? undefined, LINK);
}

/** @throws TypeError */
export function checkCompression(settings: CompressionSettings | undefined): void {
  checkNestedOptions("compression", settings, COMPRESSION);
}

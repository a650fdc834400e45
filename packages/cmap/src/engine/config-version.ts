import { ByteSpan, CodecError } from "@corosync/codec";
import type { ServiceHost, SyncCallbacks, SyncStart } from "@corosync/engine";
import type { IcmapValue } from "@corosync/icmap";
import { bigOf } from "@corosync/icmap/internal";
import { RING_FN, VERSION_REASON } from "../protocol/message-ids.ts";
import { decodeMapMessage, encodeMapMessage, type MapItem } from "../protocol/ring-messages.ts";
import { clusterNameItem, compareClusterName } from "./cluster-name.ts";

const KEY = "totem.config_version";

/**
 * Compares the version of this node's configuration with those of the others (spec quorum 4.8). A node leaves if its
 * version is older when it first meets other nodes. The same message carries the cluster name.
 */
export class ConfigVersion implements SyncCallbacks {
  #own = 0n;
  #highest = 0n;
  #members: readonly number[] = [];
  #alone = true;
  /** No synchronization with other nodes has been completed yet. */
  #first = true;
  #cancelRepeat: (() => void) | null = null;
  readonly #host: ServiceHost;
  readonly #outdated: (reason: string) => void;
  readonly #deferExit: ((exitIfOutdated: () => void) => void) | undefined;

  /**
   * @param outdated called when this node must leave
   * @param deferExit lets the node wait for the newer configuration, after which the versions are compared again
   */
  constructor(
    host: ServiceHost,
    outdated: (reason: string) => void,
    deferExit?: (exitIfOutdated: () => void) => void,
  ) {
    this.#host = host;
    this.#outdated = outdated;
    this.#deferExit = deferExit;
    const all = { add: true, modify: true, delete: true };
    // Trackers run before a deleted key is removed, so other nodes then receive the old version, as in C.
    host.map.track(KEY, all, () => this.#announceChange());
  }

  init({ transitional, members }: SyncStart): void {
    this.#members = members;
    this.#alone = transitional.length === 0;
    this.#own = versionOf(this.#host.map.get(KEY) ?? null) ?? 0n;
    this.#highest = this.#own;
  }

  process(): boolean {
    return this.#multicast(VERSION_REASON.synchronization);
  }

  activate(): void {
    if (this.#alone || !this.#first) return;
    this.#first = false;
    if (this.#own === 0n || this.#highest === this.#own) return;
    if (this.#deferExit === undefined) this.#exit(this.#highest, this.#own);
    else this.#deferExit(() => this.#exitIfOutdated());
  }

  #exitIfOutdated(): void {
    const { map, nodeId } = this.#host;
    const own = versionOf(map.get(KEY) ?? null) ?? 0n;
    let highest = own;
    for (const id of this.#members) {
      const version = map.u64(`runtime.members.${id}.config_version`) ?? 0n;
      if (id !== nodeId && version > highest) highest = version;
    }
    if (highest > own) this.#exit(highest, own);
  }

  #exit(highest: bigint, own: bigint): void {
    const text = `Received config version (${highest}), but this node has an older version (${own}) and is exiting. Copy the current corosync.conf to this node.`;
    this.#host.log("error", text);
    this.#outdated(text);
  }

  abort(): void {}

  /** Handles the message in which a node announces its version and its cluster name. */
  delivered(nodeId: number, message: ByteSpan): void {
    const items = this.#itemsIn(nodeId, message);
    if (items === null) return;
    compareClusterName(this.#host, nodeId, items);
    const version = this.#versionIn(nodeId, items);
    if (version === null) return;
    this.#host.map.setU64(`runtime.members.${nodeId}.config_version`, version);
    if (nodeId !== this.#host.nodeId && version > this.#highest) this.#highest = version;
    // A message that was queued before a change of the ring is delivered after those that were sent during it.
    if (nodeId === this.#host.nodeId && version !== (this.#host.map.u64(KEY) ?? version))
      this.#announceChange();
  }

  #versionIn(nodeId: number, items: readonly MapItem[]): bigint | null {
    const item = items.find(({ key }) => key === KEY);
    if (item === undefined) return null;
    const version = versionOf(item.value);
    if (version === null) this.#warnMalformed(nodeId, `config version of type ${item.value?.type}`);
    return version;
  }

  #itemsIn(nodeId: number, message: ByteSpan): readonly MapItem[] | null {
    try {
      return decodeMapMessage(message.subarray()).items;
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#warnMalformed(nodeId, error.message);
      return null;
    }
  }

  #warnMalformed(nodeId: number, reason: string): void {
    this.#host.logRarely("warning", `version ${nodeId}`, `Malformed message from node ${nodeId}: ${reason}`);
  }

  #announceChange(): void {
    this.#cancelRepeat?.();
    this.#cancelRepeat = null;
    if (this.#multicast(VERSION_REASON.change)) return;
    this.#cancelRepeat = this.#host.afterToken(() => this.#multicast(VERSION_REASON.change));
  }

  #multicast(reason: number): boolean {
    const value = this.#host.map.get(KEY) ?? null;
    const message = encodeMapMessage({ reason, items: [{ key: KEY, value }, clusterNameItem(this.#host)] });
    return this.#host.multicast(RING_FN.mcast, new ByteSpan(message));
  }
}

/** Returns 0 if the value is absent, and null if it is not a valid version. */
function versionOf(value: IcmapValue | null): bigint | null {
  if (value === null) return 0n;
  return value.type === "u64" && value.bytes.length === 8 ? bigOf(value) : null;
}

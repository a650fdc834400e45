import type { Configuration } from "@corosync/config";
import { inlineKey, ringMembers } from "@corosync/config/internal";
import type { CpgBehaviour } from "@corosync/cpg/internal";
import type { Authkey, PacketFormat } from "@corosync/crypto";
import { authkeyFromConfig } from "@corosync/crypto/internal";
import type { Icmap } from "@corosync/icmap";
import type { CompressionSettings } from "@corosync/knet";
import { COMPRESSION_NAMES } from "@corosync/knet/internal";
import { invariantViolated } from "@corosync/support";
import type { Member, TotemConfig } from "@corosync/totem";
import type { TotemBehaviour } from "@corosync/totem/internal";
import type { VotequorumBehaviour } from "@corosync/votequorum/internal";
import { nodeMap } from "./node-map.ts";
import type { ReloadPlatform } from "./platform.ts";
import type { CryptoSuite } from "./ring-crypto.ts";

/** What a node starts with. `nodeConfiguration` derives it from corosync.conf. */
export interface NodeConfiguration {
  readonly nodeId: number;
  /** All configured nodes, this one included. */
  readonly members: readonly Member[];
  /** Whether nodes that are not listed become members when they are heard. Default false. */
  readonly discoverMembers?: boolean;
  readonly totem: TotemConfig;
  /** The configuration map, which the services read and the node takes over. */
  readonly map: Icmap;
  /** The encryption of the ring, if the node manages it. `createNode` wipes the key. */
  readonly crypto?: CryptoSuite & { readonly format: PacketFormat };
  /** The corosync.conf that the other fields come from, which a reload compares the new file with. */
  readonly file?: Configuration;
  /** Switches that reproduce the defects of C Corosync, for simulations. */
  readonly behaviour?: {
    readonly totem: TotemBehaviour;
    readonly cpg: CpgBehaviour;
    readonly votequorum: VotequorumBehaviour;
  };
}

/**
 * Derives a node's configuration from an evaluated corosync.conf, and reads its key.
 * @param warn receives problems that do not prevent the key from being used
 * @throws AuthkeyError
 */
export function nodeConfiguration(
  file: Configuration,
  readKeyFile: ReloadPlatform["readKeyFile"],
  warn: (text: string) => void,
): NodeConfiguration & { readonly file: Configuration } {
  const suite = readSuite(file, readKeyFile, warn);
  const format = file.transport === "knet" ? "knet" : "corosync2";
  // With udp and udpu, encryption cannot be turned on later, so an unencrypted ring needs no envelope.
  const needsEnvelope = suite.key !== null || format === "knet";
  return {
    nodeId: file.nodeId,
    members: ringMembers(file),
    discoverMembers: !file.membersListed,
    totem: file.totem,
    map: nodeMap(file.cmap),
    ...(needsEnvelope && { crypto: { ...suite, format } }),
    file,
  };
}

/** Returns the cipher and hash of a configuration, with its key. @throws AuthkeyError */
export function readSuite(
  { crypto: { cipher, hash, keySource }, cmap, system }: Configuration,
  readKeyFile: ReloadPlatform["readKeyFile"],
  warn: (text: string) => void,
): CryptoSuite {
  const suite = (key: Authkey | null) => ({ cipher, hash, key });
  if (keySource.from === "none") return suite(null);
  if (keySource.from === "configuration") {
    const bytes =
      inlineKey(cmap) ?? invariantViolated("the key is said to be in totem.key, which is not set");
    return suite(authkeyFromConfig(bytes));
  }
  const { key, warning } = readKeyFile(keySource.path, system.stateDirectory);
  if (warning !== null) warn(warning);
  return suite(key);
}

/** Reads knet's compression settings from a configuration. */
export function knetCompression({ cmap }: Configuration): CompressionSettings {
  const model = cmap.string("totem.knet_compression_model");
  return {
    model: COMPRESSION_NAMES.find((name) => name === model) ?? "none",
    level: cmap.number("totem.knet_compression_level", "i32") ?? 0,
    thresholdBytes: cmap.number("totem.knet_compression_threshold", "u32") ?? 0,
  };
}

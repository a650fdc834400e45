import type { Configuration } from "@corosync/config";
import { COMPRESSION_NAMES, type CompressionSettings } from "@corosync/knet";

/** Reads knet's compression settings from the configuration. */
export function knetCompression({ cmap }: Configuration): CompressionSettings {
  const model = cmap.string("totem.knet_compression_model");
  return {
    model: COMPRESSION_NAMES.find((name) => name === model) ?? "none",
    level: cmap.number("totem.knet_compression_level", "i32") ?? 0,
    thresholdBytes: cmap.number("totem.knet_compression_threshold", "u32") ?? 0,
  };
}

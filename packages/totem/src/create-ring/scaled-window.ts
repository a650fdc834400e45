import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { type TotemSettings, UNSCALED } from "../ring/totem-config.ts";

/** The most bytes in a default window, so that a whole window fits a receiver's socket. */
const DEFAULT_WINDOW_BYTES = 225_000;
/**
 * The largest default scale. Where `net.core.rmem_max` has its usual value of 212,992, a socket holds about 180 full
 * datagrams. Shorter ones can take as much room there, so they do not get a larger scale.
 */
const DEFAULT_SCALE_MAX = 3;

/**
 * Adds the default `windowScale` of a ring that has no daemons in it (spec totem 10.9), unless a window is given.
 * Corosync's window suits the packets of 64 KiB that a daemon sends over knet. With short packets, it leaves a long line
 * idle for most of the time.
 * @param packetBytes the longest packet that the ring sends
 */
export function withScaledWindow(settings: TotemSettings, packetBytes: number): TotemSettings {
  if (settings.windowScale !== undefined || settings.windowSizePackets !== undefined) return settings;
  const fitting = Math.floor(DEFAULT_WINDOW_BYTES / (TOTEM_DEFAULTS.window_size * packetBytes));
  return fitting > UNSCALED ? { ...settings, windowScale: Math.min(fitting, DEFAULT_SCALE_MAX) } : settings;
}

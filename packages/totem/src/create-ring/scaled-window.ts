import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { type TotemSettings, UNSCALED } from "../ring/totem-config.ts";

/** The most bytes in a default window, so that a whole window fits a receiver's socket. */
const DEFAULT_WINDOW_BYTES = 225_000;
/**
 * The largest default scale. Where `net.core.rmem_max` has its usual value of 212,992, a socket holds about 180 full
 * datagrams. Shorter ones can take as much room there, so they do not get a larger scale.
 */
const DEFAULT_SCALE_MAX = 3;
/** A visit then carries up to 1,600 packets, which is about what the send queue and a socket buffer of 4 MiB hold. */
const DEFAULT_GROWN_SCALE = 48;

/** Adds the default `maxWindowScale`, which lets the window grow, unless any of the window's settings is given. */
export function withGrowingWindow(settings: TotemSettings): TotemSettings {
  const { windowScale, maxWindowScale, windowSizePackets, maxMessagesPackets } = settings;
  const given = windowScale ?? maxWindowScale ?? windowSizePackets ?? maxMessagesPackets;
  return given === undefined ? { ...settings, maxWindowScale: DEFAULT_GROWN_SCALE } : settings;
}

/**
 * Adds the default `windowScale` and `maxWindowScale` of a ring that has no daemons in it (spec totem 10.9), unless a window is given.
 * Corosync's window suits the packets of 64 KiB that a daemon sends over knet. With short packets, it leaves a long line
 * idle for most of the time.
 * @param packetBytes the longest packet that the ring sends
 */
export function withScaledWindow(settings: TotemSettings, packetBytes: number): TotemSettings {
  if (settings.windowScale !== undefined || settings.windowSizePackets !== undefined) return settings;
  const fitting = Math.floor(DEFAULT_WINDOW_BYTES / (TOTEM_DEFAULTS.window_size * packetBytes));
  const growing = withGrowingWindow(settings);
  const windowScale = Math.min(fitting, DEFAULT_SCALE_MAX, growing.maxWindowScale ?? Infinity);
  return windowScale > UNSCALED ? { ...growing, windowScale } : growing;
}

import { escapeControls } from "@corosync/support";
import { type FlightDataSummary, readFlightData } from "./flight-data.ts";
import type { FlightEntry } from "./flight-recorder.ts";

const LEVELS = ["emerg", "alert", "crit", "error", "warning", "notice", "info", "debug", "trace"];
const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/**
 * Yields the lines that libqb's `qb-blackbox` prints for a flight data file: the state of the ring buffer, followed by
 * the log messages, oldest first. Control characters in messages are shown as escapes, such as `\x1b`.
 * @throws FlightDataError if the file is not flight data, or when the iteration reaches a damaged entry
 */
export function* flightDataText(file: Uint8Array): Generator<string> {
  const { summary, entries } = readFlightData(file);
  const { writeWord, readWord, sizeWords, freeBytes } = summary;
  yield "Ringbuffer: ";
  yield " ->NORMAL";
  yield ` ->write_pt [${writeWord}]`;
  yield ` ->read_pt [${readWord}]`;
  yield ` ->size [${sizeWords} words]`;
  yield ` =>free [${freeBytes} bytes]`;
  yield ` =>used [${usedBytes(summary)} bytes]`;
  for (const entry of entries) yield entryLine(entry);
}

function usedBytes({ writeWord, readWord, sizeWords }: FlightDataSummary): number {
  // libqb counts one word too few once the ring buffer has wrapped around.
  return (writeWord >= readWord ? writeWord - readWord : writeWord - readWord + sizeWords - 1) * 4;
}

/** Returns the name of a log level, such as "notice". */
export function levelName(level: number): string {
  return LEVELS[level] ?? "unknown";
}

function entryLine(entry: FlightEntry): string {
  const level = levelName(entry.level).padEnd(7);
  const source = `${escapeControls(entry.function)}(${entry.line}):${entry.tag}`;
  return `${level} ${localTime(entry.timeMs)} ${source}: ${escapeControls(entry.text)}`;
}

function localTime(timeMs: number): string {
  const time = new Date(timeMs);
  if (Number.isNaN(time.getTime())) return String(Math.floor(timeMs / 1000));
  const two = (value: number) => String(value).padStart(2, "0");
  const clock = `${two(time.getHours())}:${two(time.getMinutes())}:${two(time.getSeconds())}`;
  const milliseconds = String(time.getMilliseconds()).padStart(3, "0");
  return `${MONTHS[time.getMonth()]} ${two(time.getDate())} ${clock}.${milliseconds}`;
}

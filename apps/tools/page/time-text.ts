/**
 * Formats a local time with the 24-hour clock, like the axes of the charts and the daemon's log. A time of today is
 * shown as `14:05:09`, and any other time as `2027-01-04 14:05:09`.
 */
export function timeText(timeMs: number, nowMs = Date.now()): string {
  const time = new Date(timeMs);
  const two = (value: number) => `${value}`.padStart(2, "0");
  const clock = [time.getHours(), time.getMinutes(), time.getSeconds()].map(two).join(":");
  if (time.toDateString() === new Date(nowMs).toDateString()) return clock;
  return `${time.getFullYear()}-${two(time.getMonth() + 1)}-${two(time.getDate())} ${clock}`;
}

/** Load this module with `--import`. It adds the milliseconds in the file CLOCK_FILE to the time of `new Date()`. */
import { readFileSync } from "node:fs";

globalThis.Date = new Proxy(Date, {
  construct: (Real, args) =>
    args.length > 0
      ? new Real(...args)
      : new Real(Real.now() + Number(readFileSync(process.env.CLOCK_FILE, "utf8"))),
});

import { setTimeout } from "node:timers/promises";
import { describeDuration } from "@corosync/service/internal";
import { confirm } from "../confirm.ts";
import { jsonLine, ToolFailure } from "../tool-failure.ts";
import { administer } from "./administer.ts";
import type { Subcommand } from "./subcommand.ts";

/** The nodes read their clocks once a second, and the administrator may just have corrected those clocks. */
const CLOCK_REPORT_MS = 1500;

/** `corosync-service reset-time NAME` */
export const resetTime: Subcommand = (command, context) =>
  command
    .description("Sets a service's time back to the nodes' clocks. Timers keep their remaining time.")
    .argument("<name>", "the service")
    .option("-n, --dry-run", "only say how far the time is ahead", false)
    .option("-y, --yes", "do not ask for confirmation on a terminal", false)
    .action((name, { dryRun, yes }) =>
      administer(context, name, async ({ admin, whenReady }) => {
        const { streams, options } = context;
        await setTimeout(CLOCK_REPORT_MS);
        const { aheadMs } = await whenReady(() => admin.resetTime({ isDryRun: true }));
        const distance = aheadMs === 0 ? "not" : describeDuration(aheadMs);
        if (!options.json)
          streams.stdout(`The time of service ${name} is ${distance} ahead of the clocks.\n`);
        const isReset = !dryRun && aheadMs > 0;
        if (isReset) {
          const asks = !yes && !options.json && streams.isTerminal(0);
          if (
            asks &&
            !(await confirm("Set the time back? Times that the service has stored stay as they are."))
          )
            throw new ToolFailure("The time was not set back.", "CS_ERR_INTERRUPT");
          streams.beginChange();
          await whenReady(() => admin.resetTime());
        }
        if (options.json) streams.stdout(jsonLine({ ok: true, isReset, aheadMs }));
        else if (isReset) streams.stdout("The time has been set back.\n");
      }),
    );

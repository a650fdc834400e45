import { CsError } from "@corosync/client";
import { describeNodes } from "@corosync/engine/internal";
import type { Forecast } from "@corosync/service/internal";
import { confirm } from "../confirm.ts";
import { jsonLine, ToolFailure } from "../tool-failure.ts";
import { administer, isoTime } from "./administer.ts";
import { readServices, timeoutSignal } from "./local-node.ts";
import type { Subcommand } from "./subcommand.ts";

/** `corosync-service force NAME` */
export const force: Subcommand = (command, context) =>
  command
    .description("Says what would be lost, and then lets a waiting service continue.")
    .argument("<name>", "the service")
    .option("-n, --dry-run", "only say what would be lost", false)
    .option("-y, --yes", "do not ask for confirmation on a terminal", false)
    .action((name, { dryRun, yes }) =>
      administer(context, name, async (service) => {
        const { admin, whenReady } = service;
        const { streams, options } = context;
        const forecast = await whenReady(() => admin.forecast());
        if (!options.json) streams.stdout(describe(name, forecast));
        if (!dryRun) {
          const asks = !yes && !options.json && streams.isTerminal(0);
          if (asks && !(await confirm(`Force service ${name} to continue?`)))
            throw new ToolFailure("The service was not forced.", "CS_ERR_INTERRUPT");
          streams.beginChange();
          await admin.force(forecast);
          await whenReady(async () => {
            const services = await readServices({ ...service, signal: timeoutSignal(context) });
            const { state, reason } = services.find((one) => one.name === name) ?? service.status;
            if (state !== "serving")
              throw new CsError("CS_ERR_TRY_AGAIN", "force", {
                cause: `The service has been forced, but is ${state}. ${reason}`,
              });
          });
        }
        const { absentNodeIds, remainder } = forecast;
        const continuesWith = remainder && { nodeId: remainder.nodeId, time: isoTime(remainder.timeMs) };
        if (options.json)
          streams.stdout(jsonLine({ ok: true, isForced: !dryRun, absentNodeIds, continuesWith }));
        else if (!dryRun) streams.stdout(`Service ${name} is serving.\n`);
      }),
    );

function describe(name: string, { absentNodeIds, remainder }: Forecast): string {
  const lines =
    remainder === null
      ? [`Service ${name} would continue with its initial state.`, "All acknowledged commands would be lost."]
      : [
          `Service ${name} would continue with the copy on node ${remainder.nodeId}, which was last changed at ${isoTime(remainder.timeMs)}.`,
          "Any command that was acknowledged after that time would be lost.",
        ];
  if (absentNodeIds.length > 0)
    lines.push(
      `A newer state may be on ${describeNodes(absentNodeIds)}. Make sure that the service is not running there.`,
    );
  return `${lines.join("\n")}\n`;
}

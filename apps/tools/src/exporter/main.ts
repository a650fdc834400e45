import { isIPv6 } from "node:net";
import { CommanderError } from "@commander-js/extra-typings";
import { type CsErrorName, connect } from "@corosync/client";
import { escapeControls } from "@corosync/support";
import { checkStandardOutput, disableDebugSignal } from "@corosync/support/system";
import { toolCommand, usageExitCode } from "../tool-command.ts";
import { failureJson } from "../tool-failure.ts";
import { printable } from "../tool-streams.ts";
import { type ExporterSettings, readExporterOptions } from "./exporter-options.ts";

disableDebugSignal();
checkStandardOutput();

// This is read before the other options, so that a wrong command line is reported as JSON too.
const json = process.argv.includes("--json");
const log = (line: string) => process.stderr.write(`${escapeControls(line)}\n`);
const output = {
  stdout: (text: string) => process.stdout.write(printable(text)),
  stderr: (text: string) => process.stderr.write(printable(text)),
};

run().catch((error: Error) => {
  if (error instanceof CommanderError) process.exitCode = usageExitCode(error, 1, json ? output : null);
  else fail("CS_ERR_INVALID_PARAM", error);
});

async function run(): Promise<void> {
  await serve(readExporterOptions(toolCommand("corosync-exporter", output), process.argv.slice(2)));
}

function fail(code: CsErrorName, { message }: Error): void {
  log(`corosync-exporter: ${message}`);
  if (json) output.stdout(failureJson(code, message));
  process.exitCode = 1;
}

/** @throws Error when the certificate and the key do not match */
async function serve({ host, port, page, remote }: ExporterSettings): Promise<void> {
  // The help and a wrong command line need not wait for HTTP, TLS and the library of metrics to load.
  const { createExporter } = await import("./corosync-exporter.ts");
  const server = createExporter({
    connect: (signal) => connect({ waitUntilReady: false, services: ["cmap"], signal }),
    log,
    page,
    remote,
  });
  server.on("error", (error) => fail("CS_ERR_LIBRARY", error));
  server.listen(port, host, () => {
    const { port } = server.address() as { port: number };
    const address = `${remote === null ? "http" : "https"}://${isIPv6(host) ? `[${host}]` : host}:${port}/`;
    log(`Metrics are at ${address}metrics`);
    if (page) log(`The page is at ${address}`);
    const served = { host, port, metricsUrl: `${address}metrics`, pageUrl: page ? address : null };
    if (json) output.stdout(`${JSON.stringify(served)}\n`);
  });
  for (const signal of ["SIGTERM", "SIGINT"] as const)
    process.once(signal, () => {
      server.close();
      server.closeAllConnections();
    });
}

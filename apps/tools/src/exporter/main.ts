import { isIPv6 } from "node:net";
import { connect } from "@corosync/client";
import { failureJson } from "../tool-failure.ts";
import { type ExporterSettings, readExporterOptions, USAGE } from "./exporter-options.ts";

// This is read before the other options, so that a wrong command line is reported as JSON too.
const json = process.argv.includes("--json");
const log = (line: string) => process.stderr.write(`${line}\n`);

run().catch((error: Error) => {
  log(`corosync-exporter: ${error.message}\n\n${USAGE}`);
  if (json) process.stdout.write(failureJson("CS_ERR_INVALID_PARAM", error.message));
  process.exitCode = 1;
});

async function run(): Promise<void> {
  const settings = readExporterOptions(process.argv.slice(2));
  if (settings === null) process.stdout.write(USAGE);
  else await serve(settings);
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
  server.on("error", (error) => {
    log(`corosync-exporter: ${error.message}`);
    if (json) process.stdout.write(failureJson("CS_ERR_LIBRARY", error.message));
    process.exitCode = 1;
  });
  server.listen(port, host, () => {
    const { port } = server.address() as { port: number };
    const address = `${remote === null ? "http" : "https"}://${isIPv6(host) ? `[${host}]` : host}:${port}/`;
    log(`Metrics are at ${address}metrics`);
    if (page) log(`The page is at ${address}`);
    const served = { host, port, metricsUrl: `${address}metrics`, pageUrl: page ? address : null };
    if (json) process.stdout.write(`${JSON.stringify(served)}\n`);
  });
  for (const signal of ["SIGTERM", "SIGINT"] as const)
    process.once(signal, () => {
      server.close();
      server.closeAllConnections();
    });
}

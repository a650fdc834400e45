/**
 * page-load ADDRESS --pages N --seconds S --scrapes N
 *
 * Opens the exporter's page N times, as browsers do, and prints `open` when all have received an update. After S
 * seconds it closes them, scrapes the metrics repeatedly, and prints `scrape MS` for each scrape.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "@commander-js/extra-typings";

const program = new Command("page-load")
  .argument("<address>")
  .option("--pages <n>")
  .option("--seconds <s>")
  .option("--scrapes <n>")
  .parse();
const [values, [address]] = [program.opts(), program.processedArgs];

const closing = new AbortController();
const pages = Array.from({ length: Number(values.pages) }, async () => {
  const { body } = await fetch(new URL("live", address), { signal: closing.signal });
  return body!.getReader();
});
const readers = await Promise.all(pages);
await Promise.all(readers.map((reader) => reader.read()));
const reading = readers.map(async (reader) => {
  while (!(await reader.read()).done);
});
console.log("open");
await sleep(Number(values.seconds) * 1000);
closing.abort();
await Promise.allSettled(reading);

for (let scrape = 0; scrape < Number(values.scrapes); scrape++) {
  const startedMs = performance.now();
  await (await fetch(new URL("metrics", address))).text();
  console.log(`scrape ${(performance.now() - startedMs).toFixed(2)}`);
}

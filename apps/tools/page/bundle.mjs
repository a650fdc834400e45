// Bundles the page into the three files that browsers load. The build runs this after the compiler.
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";

const own = (name) => fileURLToPath(new URL(name, import.meta.url));
const folder = own("../dist/page");

const page = await rolldown({
  input: own("main.tsx"),
  platform: "browser",
  tsconfig: own("tsconfig.json"),
  // A slow machine must not fail the build.
  checks: { bundlerTimings: false },
  onLog: (_level, { message }) => {
    throw new Error(message);
  },
});
await page.write({ file: `${folder}/page.js`, minify: true });
await page.close();
copyFileSync(own("index.html"), `${folder}/index.html`);
const charts = createRequire(import.meta.url).resolve("uplot/dist/uPlot.min.css");
writeFileSync(`${folder}/page.css`, readFileSync(charts, "utf8") + readFileSync(own("page.css"), "utf8"));

// @ts-check
// The script for `npm test -- changed`: it runs a command with the folders of the packages that turbo finds affected.
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { root, run } from "./commands.mjs";

/** These are no packages, so turbo cannot tell whether a change affects them. */
const ALWAYS = ["tools/site", "tools/start", "tools/test-run"];

const listing = execFileSync("turbo", ["ls", "--affected", "--output=json"], { cwd: root, encoding: "utf8" });
/** @type {{ path: string }[]} */
const affected = JSON.parse(listing).packages.items;
const folders = [...affected.map(({ path }) => path), ...ALWAYS];
console.log(`testing ${folders.join(", ")}`);
const command = [...process.argv.slice(2), ...folders.map((folder) => join(root, folder, "/"))];
process.exitCode = await run("unit tests", command, { env: { TESTS_BUILT: "1" } });

import { relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { shellPath } from "@corosync/support";
import { Command } from "commander";
import { createService } from "./create-service.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const { args } = new Command("create-service")
  .argument("<folder>", "a new folder, which names the service")
  .parse();

try {
  // npm runs scripts in the workspace's root; INIT_CWD is where the user typed the command.
  const current = process.env["INIT_CWD"] ?? ".";
  const folder = resolve(current, args[0]!);
  await createService(root, folder);
  const path = relative(current, folder);
  console.log(`
Created ${path}. The service is in src/service.ts; give it an id that no other service of your cluster has.

  npm test --prefix ${shellPath(path)}
  npm start -- --service ${shellPath(path)} --run ${shellPath(path)}/dist/main.js`);
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}

import { fileURLToPath } from "node:url";
import { Command } from "commander";
import { createService } from "./index.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

const program = new Command("create-service")
  .argument("<name>", "the name of the service and of its package")
  .option("--id <id>", "the service id, 8 to 63", Number)
  .parse();
const name = program.args[0]!;

try {
  const folder = createService(root, { name, ...program.opts<{ id?: number }>() });
  console.log(
    `Created ${folder}. Next: npm install && npm run build && npx vitest run --config vitest.workspace.ts --project ${name}`,
  );
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
